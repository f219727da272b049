// A web worker that computes one task at a time. The client's side of it is processor.js.
import { Slot } from "./slot.js";
import { put } from "./storage.js";

let slot, tellTime;

onmessage = async ({ data }) => {
  if (data.now !== undefined) tellTime(data.now);
  if (slot && data.share) slot.share = data.share;
  if (slot && data.save) slot.mustSave = true;
  if (!data.job) return;
  const client = {
    beginSave: () => postMessage({ isSaving: true }),
    // Without room for a snapshot, the task would continue from the one before.
    save: (state) =>
      put(data.snapshot, state).then(
        () => postMessage({ saved: Date.now() }),
        () => postMessage({ unsaved: true }),
      ),
    progress: (fraction, cpu, turn) => postMessage({ fraction, cpu, turn }),
    message: (text) => postMessage({ text }),
    now: (allowed = Infinity) =>
      new Promise((resolve) => {
        tellTime = resolve;
        postMessage({ allowed });
      }),
  };
  try {
    slot = new Slot(data, client);
    postMessage({ ended: await slot.run() });
  } catch (failure) {
    postMessage({ failed: failure.message ?? String(failure) });
  }
  slot = undefined; // frees the task's memory
};
