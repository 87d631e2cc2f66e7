// Shows a warning while the payment service, its database or the wallet does not answer. The pause and the time limit
// add up to less than five seconds. The page is never reloaded, because that would lose what the user has typed.

const PAUSE_MS = 1_000;
const TIME_LIMIT_MS = 3_000;
const SILENT = 'the payment service or its database does not answer';

async function findObstacle() {
  try {
    const response = await fetch('/freshness', { redirect: 'manual', signal: AbortSignal.timeout(TIME_LIMIT_MS) });
    if (response.type === 'opaqueredirect') return 'your session has ended';
    return response.ok ? await response.text() : SILENT;
  } catch {
    return SILENT;
  }
}

async function check() {
  const obstacle = await findObstacle();
  const warning = document.querySelector('#stale');
  const text = obstacle && `This page has no fresh data: ${obstacle}.`;
  // A screen reader announces every change of the text.
  if (warning.textContent !== text) Object.assign(warning, { textContent: text, hidden: !text });
  setTimeout(check, PAUSE_MS);
}

setTimeout(check, PAUSE_MS);
