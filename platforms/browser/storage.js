// Keeps values under names in the browser's database. They last when the page is closed.

// All projects of a host share the browser's storage, so their names for values contain this.
export const PROJECT = new URL("..", self.location.href).pathname;

const opened = new Promise((resolve, reject) => {
  const opening = indexedDB.open("pymw", 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore("values");
  opening.onsuccess = () => resolve(opening.result);
  opening.onerror = () => reject(opening.error);
});

async function run(mode, work) {
  const transaction = (await opened).transaction("values", mode, { durability: "strict" });
  return new Promise((resolve, reject) => {
    const request = work(transaction.objectStore("values"));
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
}

export const get = (name) => run("readonly", (values) => values.get(name));
export const put = (name, value) => run("readwrite", (values) => values.put(value, name));
export const remove = (name) => run("readwrite", (values) => values.delete(name));
