// @ts-ignore With `module: node16`, TypeScript does not know that load.cjs can load an ES module.
export * from '../dist/index.js'
