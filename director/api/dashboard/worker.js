// Receives the director's server-sent events for all tabs of a browser, which opens only
// six connections to a host. It also gives them a clock: a hidden tab's own timers may run only once a minute.

const url = "../api/v1/events";
const broken = 25000; // ms without an event until it connects again
const again = 2000; // ms until the next attempt after an error

const tabs = [];
let source, timer;

function tell(type, data) {
  for (const tab of tabs) tab.postMessage({ type, data });
}

function connectIn(ms) {
  clearTimeout(timer);
  timer = setTimeout(connect, ms);
}

function connect() {
  source?.close();
  source = new EventSource(url);
  connectIn(broken);
  for (const type of ["status", "figures", "journal"]) {
    source.addEventListener(type, (e) => {
      connectIn(broken);
      tell(type, e.data);
    });
  }
  source.onerror = async () => {
    const refused = source.readyState === EventSource.CLOSED;
    source.close();
    connectIn(again);
    tell("lost", refused ? await refusal() : "");
  };
}

// refusal returns the answer that EventSource doesn't pass on, or "".
async function refusal() {
  try {
    const answer = await fetch(url, { signal: AbortSignal.timeout(again) });
    if (!answer.ok && answer.headers.get("Content-Type")?.startsWith("text/plain")) return (await answer.text()).trim();
    await answer.body.cancel();
    return answer.ok ? "" : "HTTP status " + answer.status;
  } catch {
    return "";
  }
}

// join connects again, because only the first status is complete.
function join(tab) {
  tabs.push(tab);
  connect();
}

if ("onconnect" in self) self.onconnect = (e) => join(e.ports[0]);
else join(self);
setInterval(() => tell("tick"), 1000);
