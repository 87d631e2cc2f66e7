// Builds both pages into services/web/assets, which the binary embeds. File names have no hashes, so that commits show what changed.
import { defineConfig } from 'vite';

export default defineConfig({
  base: '/assets/',
  build: {
    outDir: '../assets',
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: false,
    cssCodeSplit: false,
    rollupOptions: {
      input: { page: 'index.html', operator: 'operator.html' },
      output: {
        entryFileNames: '[name].js',
        chunkFileNames: 'shared.js',
        assetFileNames: 'page[extname]',
      },
    },
  },
  plugins: [
    {
      name: 'features-of-the-demo',
      apply: 'serve',
      // The web node sets these attributes itself.
      transformIndexHtml: (html) => html.replace('<html', '<html data-trading data-demo'),
    },
  ],
  server: {
    proxy: {
      '/v1': { target: process.env.LOCKSTEP_WEB ?? 'http://127.0.0.1:8080', ws: true },
      '/admin': { target: process.env.LOCKSTEP_ADMIN ?? 'http://127.0.0.1:8090' },
    },
  },
});
