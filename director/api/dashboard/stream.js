// Passes on the director's events from worker.js, and measures how old the data is.

const silence = 9000; // ms without an event until the data counts as old; normally one comes every 4 s
const grace = 3000; // ms for a broken connection to come back

// Stream calls on.status, on.figures, on.journal and on.history with new data, and on.tick each second, also in a hidden tab.
export class Stream {
  constructor(on) {
    this.on = on;
    this.heard = Date.now(); // performance.now() stands still while a laptop sleeps
    this.state = "wait";
    this.refusal = "";
    const script = "dashboard/worker.js";
    this.port = window.SharedWorker ? new SharedWorker(script).port : new Worker(script);
    this.port.onmessage = (e) => this.receive(e.data);
  }

  receive({ type, data }) {
    switch (type) {
      case "status":
      case "figures": {
        const update = JSON.parse(data);
        this.heard = Date.now();
        this.state = "live";
        this.refusal = "";
        this.on[type](update);
        if (type === "status" && !update.partial && !document.hidden) this.fetchHistory();
        break;
      }
      case "lost":
        this.state = "lost";
        this.refusal = data;
        break;
      default:
        this.on[type]();
    }
  }

  // contact returns how long nothing has arrived, and what that means.
  contact() {
    const ms = Math.abs(Date.now() - this.heard);
    const state = this.state !== "lost" && ms > silence ? "silent" : this.state;
    return { state, ms, stale: state === "silent" || state === "lost" && ms >= grace, refusal: this.refusal };
  }

  async fetchHistory() {
    try {
      const answer = await fetch("api/v1/history", { signal: AbortSignal.timeout(silence) });
      if (answer.ok) this.on.history(await answer.json());
    } catch {
      // The connection broke; the next one asks again.
    }
  }
}
