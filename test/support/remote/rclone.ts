import { spawn } from 'node:child_process'
import { devNull } from 'node:os'
import { createInterface } from 'node:readline'
import { DUMMY_LOGIN } from './dummy-aws.ts'

/** The program, which `.ci/run` installs. Without it the tests against rclone are skipped. */
export const RCLONE = process.env['KAFKATS_RCLONE']

/** Serves each directory in `dir` as a bucket, on loopback. */
export async function startRclone(
  dir: string,
): Promise<{ readonly endpoint: string; stop(): void }> {
  const login = `${DUMMY_LOGIN.id},${DUMMY_LOGIN.secret}`
  const flags = ['--addr', '127.0.0.1:0', '--auth-key', login, '--read-only', '--config', devNull]
  const child = spawn(RCLONE ?? 'rclone', ['serve', 's3', dir, ...flags], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  for await (const line of createInterface(child.stderr)) {
    const [endpoint] = /http:\/\/127\.0\.0\.1:\d+/.exec(line) ?? []
    if (endpoint === undefined) continue
    setImmediate(() => child.stderr.resume())
    return { endpoint, stop: () => void child.kill() }
  }
  throw new Error('rclone has ended without listening')
}
