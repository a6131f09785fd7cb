export * from '../dist/server/index.js'
