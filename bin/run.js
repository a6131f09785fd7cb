#!/usr/bin/env node
// An import of one of Node's modules would load all that it exports on first use.
const { existsSync, readFileSync } = process.getBuiltinModule('node:fs')
const { createRequire } = process.getBuiltinModule('node:module')

const argv = process.argv.slice(2)

// A version question is answered before oclif is loaded: that is a third of the time.
if (argv.length === 1 && (argv[0] === '--version' || argv[0] === '-v')) {
  process.stdout.on('error', () => {})
  const { name, version } = JSON.parse(
    readFileSync(new URL('../package.json', import.meta.url), 'utf8'),
  )
  process.stdout.write(
    `${name}/${version} ${process.platform}-${process.arch} node-${process.version}\n`,
  )
} else if (!existsSync(new URL('../dist/bundle/start.cjs', import.meta.url))) {
  console.error('Error: kafkats is not built here\nHint: run "npm run build", or start bin/dev.js')
  process.exitCode = 1
} else if (process.env.DEBUG) {
  // Errors are then shown with their place in the sources, and only Node's own loader reads source maps.
  process.setSourceMapsEnabled(true)
  await createRequire(import.meta.url)('../dist/bundle/run-cli.cjs').runCli(argv)
} else {
  await createRequire(import.meta.url)('../dist/bundle/start.cjs').start(argv)
}
