// npm runs `prepare` before it packs or links this directory, when it installs kafkats from git, and after `npm ci` here.
// Only the last of these needs no build.
import { execSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const { env } = process
const root = realpathSync(fileURLToPath(new URL('..', import.meta.url)))
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global'
const isInstall = /^(ci|install|install-ci-test|install-test)$/.test(env.npm_command ?? '')
const isHere =
  existsSync(env.npm_config_local_prefix ?? '') &&
  realpathSync(env.npm_config_local_prefix) === root
// For a git URL npm starts a second npm, which is meant to install the dependencies of the clone. Then it runs this again.
const isSecondNpm = isHere && env._PACOTE_NO_PREPARE_ !== undefined

if (isSecondNpm && isGlobal && env.npm_config_install_links !== 'true') {
  // The second npm inherits --global and links the clone, which the first one then removes.
  console.error('A global install from git needs a flag: npm install --global --install-links URL')
  process.exit(1)
}

if (!isSecondNpm && !(isInstall && isHere && !isGlobal)) {
  const run = (command) => execSync(command, { cwd: root, stdio: ['ignore', 2, 2] })
  // After such a global install the clone has no dependencies, and neither has a fresh one that is packed.
  if (!existsSync(join(root, 'node_modules/esbuild'))) {
    run(
      'npm ci --include=dev --global=false --location=project --prefix . --dry-run=false --ignore-scripts --no-audit --no-fund',
    )
  }
  run('npm run build --global=false --location=project --prefix .')
}
