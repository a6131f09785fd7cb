/** `verify` of 1 GiB in Aiven's layout through S3 on loopback, beside `rclone copy` of the same objects. It needs rclone and GNU time. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { useDummyAws } from '../test/support/remote/dummy-aws.ts'
import { MadeBucket } from '../test/support/remote/made-bucket.ts'
import { RCLONE, startRclone } from '../test/support/remote/rclone.ts'
import { median } from './peers/statistics.ts'

const [, , program = 'bin/run.js', segmentCount = '100', rounds = '3'] = process.argv
const dir = mkdtempSync(join(tmpdir(), 'kafkats-remote-'))
const bucket = new MadeBucket(join(dir, 'buckets/events'), { valueBytes: 1000 })
for (let n = 0; n < Number(segmentCount); n++)
  bucket.upload({ baseOffset: n * 11_000, batchCount: 1100 })
const server = await startRclone(join(dir, 'buckets'))
useDummyAws(server.endpoint)
const s3 = [
  '--s3-provider',
  'Rclone',
  '--s3-env-auth',
  '--s3-endpoint',
  server.endpoint,
  '--config',
  devNull,
]
const commands = {
  'rclone copy': [RCLONE ?? 'rclone', 'copy', ':s3:events', join(dir, 'copy'), ...s3],
  'kafkats verify': [
    process.execPath,
    program,
    'verify',
    's3://events',
    '--s3-endpoint',
    server.endpoint,
  ],
}
const runs = new Map(Object.keys(commands).map((name) => [name, [] as number[][]]))
try {
  // The first round is not counted: in it the server computes the ETags.
  for (let round = 0; round <= Number(rounds); round++) {
    for (const [name, command] of Object.entries(commands)) {
      const { status, stderr } = spawnSync('time', ['-f', '\n%e %U %S %M', ...command], {
        encoding: 'utf8',
      })
      if (status !== 0) throw new Error(`${name} has failed: ${stderr}`)
      if (round > 0)
        runs.get(name)?.push(stderr.trim().split('\n').at(-1)?.split(' ').map(Number) ?? [])
      rmSync(join(dir, 'copy'), { recursive: true, force: true })
    }
  }
} finally {
  server.stop()
  rmSync(dir, { recursive: true })
}
for (const [name, all] of runs) {
  const wall = median(all.map(([seconds = 0]) => seconds))
  const cpu = median(all.map(([, user = 0, system = 0]) => user + system))
  const megabytes = Math.max(...all.map(([, , , kibibytes = 0]) => (kibibytes * 1024) / 1e6))
  console.log(
    `${name}: ${wall.toFixed(2)} s, ${cpu.toFixed(2)} s of CPU, at most ${megabytes.toFixed(0)} MB`,
  )
}
