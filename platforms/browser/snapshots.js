// The names of tasks' snapshots in the browser's storage.
//
// A closed or frozen page loses the guests of its stays. If no other computer takes one, the page gets it again, as
// another result of the same workunit. So a guest's snapshot is named after its workunit, and `state.guests` lists them.
import { value } from "./markup.js";
import { references } from "./protocol.js";
import { PROJECT, remove } from "./storage.js";

export const discard = (snapshot) => remove(snapshot).catch(() => undefined);

export const ofTask = (name, task) => task.snapshot ?? `slot ${name}`;

// A snapshot is valid only for the app version that has written it.
export function ofGuest(name, { app, files }) {
  const [[, launcher]] = references(app);
  const workunit = name.replace(/_\d+$/, "");
  return `guest ${PROJECT} ${workunit} ${value(files[launcher], "md5_cksum")}`;
}

// Returns whether it was listed.
function unlist(state, snapshot) {
  const before = state.guests ?? [];
  state.guests = before.filter((other) => other !== snapshot);
  return before.includes(snapshot);
}

// Lists a guest's snapshot, and keeps only the newest ones: the page never learns that others have finished a guest.
export function noteGuest(state, snapshot, most) {
  unlist(state, snapshot);
  state.guests.unshift(snapshot);
  state.guests.splice(most).forEach(discard);
}

export function forgetGuest(state, snapshot) {
  if (unlist(state, snapshot)) discard(snapshot);
}

// Returns a new task of the scheduler, with its snapshot if it has been a guest here.
export function adopt(state, name, task) {
  const snapshot = ofGuest(name, task);
  return unlist(state, snapshot) ? { ...task, snapshot } : task;
}
