import { defineConfig } from 'vite'

// The build is reproducible: file names are content hashes, and no output depends on the machine.
export default defineConfig({
  base: '/',
  build: {
    outDir: process.env.DASHBOARD_OUT ?? '../Endpoints/Dashboard/files',
    emptyOutDir: true,
    target: 'es2022',
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // A release's third-party notices include this file.
    license: { fileName: 'licenses.md' },
    reportCompressedSize: false,
  },
  esbuild: { jsx: 'automatic', jsxImportSource: 'preact', legalComments: 'none' },
})
