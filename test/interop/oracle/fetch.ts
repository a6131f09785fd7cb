import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Fetches Kafka before the first test, so that no test's time limit includes the network. */
export function setup(): void {
  const script = fileURLToPath(new URL('setup.sh', import.meta.url))
  execFileSync('bash', [script], { stdio: ['ignore', 'ignore', 'inherit'] })
}
