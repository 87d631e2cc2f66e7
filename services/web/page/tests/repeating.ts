// Submits forms as an impatient user behind a failing proxy does.

import { expect, type Locator, type Page } from '@playwright/test';

/** Where the operators' page sends what it has signed. */
export const INSTRUCTIONS = /admin\/v1\/instructions$/;

/**
 * Passes the requests that change something on, and replaces their responses by a 502. The page's clock jumps ahead, so that its client
 * gives up at once. Returns the function that ends this.
 */
export async function loseAnswers(page: Page, url: RegExp): Promise<() => Promise<void>> {
  await page.route(url, async (route) => {
    if (route.request().method() === 'GET' || route.request().postData()?.includes('dryRun')) return route.fallback();
    await route.fetch({ timeout: 0 });
    await page.evaluate(() => {
      const now = performance.now.bind(performance);
      performance.now = () => now() + 15_000;
    });
    await route.fulfill({ status: 502, body: '<h1>Bad Gateway</h1>' });
  });
  return () => page.unroute(url);
}

/** Submits a form twice before its answer, loses that answer, sends the form again, and submits it once more after the second answer. */
export async function submitRepeatedly(form: Locator, url: RegExp) {
  await expect(form.locator('[type=submit]')).toBeEnabled();
  // A handle still reaches the form after its dialog has closed.
  const element = await form.evaluateHandle((element) => element as HTMLFormElement);
  const restore = await loseAnswers(form.page(), url);
  await element.evaluate((form) => [form.requestSubmit(), form.requestSubmit()]);
  await expect(form).toContainText('The outcome is unknown');
  await restore();
  await form.locator('[type=submit]').click();
  const state = () => element.evaluate((form) => (form.dataset.stage === 'done' || form.querySelector('.answer.good') ? 'done' : form.textContent));
  await expect.poll(state).toBe('done');
  await element.evaluate((form) => form.requestSubmit());
}

/** Submits a form whose request has no id: twice before its answer, which is lost, and once more afterwards. Only one request may leave. */
export async function submitWithoutId(form: Locator, url: RegExp) {
  const page = form.page();
  const restore = await loseAnswers(page, url);
  let writes = 0;
  await page.route(url, (route) => {
    if (route.request().method() !== 'GET') writes += 1;
    return route.fallback();
  });
  await form.evaluate((form: HTMLFormElement) => [form.requestSubmit(), form.requestSubmit()]);
  await expect(form).toContainText('The outcome is unknown');
  await expect(form.getByRole('button')).toHaveText(['Close']);
  await form.evaluate((form: HTMLFormElement) => form.requestSubmit());
  await form.getByRole('button', { name: 'Close' }).click();
  await restore();
  expect(writes).toBe(1);
}
