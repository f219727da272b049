// A web worker that computes one task after the other, for one processor.
import { Slot } from "./slot.js";
import { put } from "./storage.js";

let slot;

onmessage = async ({ data }) => {
  if (slot && data.share) slot.share = data.share;
  if (!data.job) return;
  const { name, module, archives, job, saved, share } = data,
    say = (message) => postMessage({ name, ...message });
  slot = new Slot(module, archives, job, saved, share, {
    // Without room for it, the task goes on from the one before.
    save: (state) =>
      put(`slot ${name}`, state).then(
        () => say({ saved: Date.now() }),
        (failure) => say({ problem: String(failure) }),
      ),
    progress: (fraction) => say({ fraction }),
    message: (text) => say({ text }),
    started: (stopWord) => say({ stopWord: self.SharedArrayBuffer ? stopWord : undefined }),
  });
  try {
    say({ ended: await slot.run() });
  } catch (failure) {
    say({ failed: String(failure) });
  }
};
