// The tests of the page. Those with a browser start a demo, whose programs must be built: `cargo build --workspace --bins`.
import { defineConfig } from '@playwright/test';

export default defineConfig({
  testDir: 'tests',
  // One demo and one browser at a time: a cluster needs the processors for itself.
  workers: 1,
  // Limits for a hang, far above what a busy machine needs.
  timeout: 900_000,
  globalTimeout: 1_800_000,
  expect: { timeout: 60_000 },
  reporter: 'list',
  use: {
    actionTimeout: 120_000,
    launchOptions: {
      executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
      // Without these, Chromium looks up its maker's hosts.
      args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
    },
    viewport: { width: 1440, height: 1000 },
  },
});
