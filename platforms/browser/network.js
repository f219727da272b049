// Requests to the project's server. Each one ends, even if the server or a router never answers.

const SILENCE = 30_000; // milliseconds without a byte in either direction

// The network or the server has failed, and may be back later. status: of HTTP; 0 if there was no answer.
export class NetworkError extends Error {
  constructor(message, status = 0) {
    super(message);
    this.status = status;
    this.isRefusal = status > 0 && status < 500 && ![408, 429].includes(status); // others ask for another try
  }
}

// The project's own address, whatever host it is reached by: a page can use no other.
export const local = (url) => new URL(new URL(url).pathname, self.location.origin);

export const seconds = (count) => new Promise((resolve) => setTimeout(resolve, 1000 * count));

// Returns the answer's bytes. With a body, it is a POST. Unlike fetch, XMLHttpRequest tells whether an upload moves.
// most: bytes that the answer may have.
export function request(url, { body, headers = {}, silence = SILENCE, most = Infinity } = {}) {
  return new Promise((resolve, reject) => {
    const http = new XMLHttpRequest();
    let timer;
    const watch = () => {
      clearTimeout(timer);
      timer = setTimeout(() => http.abort(), silence);
    };
    http.upload.onprogress = watch;
    http.onprogress = ({ loaded }) => (loaded > most ? http.abort() : watch());
    http.onloadend = () => {
      const { status, response } = http;
      clearTimeout(timer);
      if (status === 200) resolve(new Uint8Array(response));
      else reject(new NetworkError(`the project's server ${status ? `answers ${status}` : "does not answer"}`, status));
    };
    http.open(body === undefined ? "GET" : "POST", url);
    http.responseType = "arraybuffer";
    for (const [name, value] of Object.entries(headers)) http.setRequestHeader(name, value);
    http.send(body);
    watch();
  });
}

export const requestText = async (url, options) => new TextDecoder().decode(await request(url, options));
