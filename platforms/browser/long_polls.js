// Limits the asks that wait at the project for a job. A browser opens only six connections to a server, so the idle
// processors of a large computer would take them all, and the others' results would wait behind them.
import { BEAT, HOLD } from "./messages.js";

let freeSeats = 3;
const queue = new Set(); // a function for each stay that waits for a seat

// Returns whether there was a seat before the next beat is due.
async function takeSeat() {
  if (freeSeats > 0) {
    freeSeats--;
    return true;
  }
  return new Promise((resolve) => {
    const settle = (hasSeat) => {
      queue.delete(settle);
      resolve(hasSeat);
    };
    queue.add(settle);
    setTimeout(() => settle(false), 1000 * BEAT);
  });
}

// When one stay gets a job, the next one asks at once, so a round still reaches all processors.
function leaveSeat() {
  const [next] = queue;
  if (next) next(true);
  else freeSeats++;
}

// Returns the result of ask(seconds for which the project may hold it).
export async function askInTurn(ask) {
  if (!(await takeSeat())) return ask(0);
  try {
    return await ask(HOLD);
  } finally {
    leaveSeat();
  }
}
