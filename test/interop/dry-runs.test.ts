import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { adminOf } from '../support/follower.ts'
import { busyKafka } from '../support/kafka/busy-kafka.ts'
import { needLinux } from '../support/linux.ts'
import { BIN } from '../support/run-bin.ts'

const ROUNDS = 20
const AT_ONCE = 6
const LINES = [
  'recover data',
  'reindex data',
  'recover data/compact-0 --salvage saved',
  'truncate data/kept-0 --to-offset 20',
  'truncate data/kept-0 --before-offset 20',
  'retain data --topic short --config retention.bytes=1000',
  'retain data/both-1 --config retention.ms=1000',
  'compact data/compact-1',
  'erase data --topic both --key k3',
  'import data rows.csv --topic short',
  'copy data data --from-topic kept --topic compact --max-messages 5',
  'groups data --reset-offsets --group readers --topic short --to-earliest',
]
const DAMAGE = /damage|corrupt|\blost\b|incomplete|needs? (a |another )?(repair|recovery)|Error/i
const CHANGING_CALLS =
  'rename,renameat,renameat2,unlink,unlinkat,mkdir,mkdirat,rmdir,link,linkat,utimensat,truncate,ftruncate,fallocate,chmod,fchmod,fchmodat'
const CHANGE = new RegExp(
  `^\\d+ +(${CHANGING_CALLS.replaceAll(',', '|')})\\(|O_RDWR|O_WRONLY|O_CREAT`,
)
const LOCK = /flock\(|F_(OFD_)?SETLKW?\b/

/** The broker changes the files too, so only the system calls show what a command has done. */
async function traced(dir: string, line: string, number: number) {
  const trace = join(dir, `trace-${number}`)
  const calls = `trace=open,openat,fcntl,flock,${CHANGING_CALLS}`
  const command = [process.execPath, BIN, ...line.split(' '), '--dry-run']
  const result: { code?: number; stdout: string; stderr: string } = await promisify(execFile)(
    'strace',
    ['-f', '-y', '--seccomp-bpf', '-e', calls, '-o', trace, ...command],
    { cwd: dir, env: { ...process.env, NO_COLOR: '1', OCLIF_COLUMNS: '10000' } },
  ).catch((error: unknown) => error as typeof result)
  // With -y, a call with a relative path names the working directory.
  const own = readFileSync(trace, 'utf8')
    .split('\n')
    .filter((call) => call.includes(`${dir}/`) || /"(data|saved)\b/.test(call))
  return { status: result.code ?? 0, output: result.stdout + result.stderr, calls: own }
}

test(`each dry run only reads, and finds no damage, ${ROUNDS} times beside Kafka`, async () => {
  needLinux()
  const { folder: dir, bootstrap } = await busyKafka()
  const admin = await adminOf(bootstrap)
  await admin.setOffsets({
    groupId: 'readers',
    topic: 'kept',
    partitions: [{ partition: 0, offset: '1' }],
  })
  writeFileSync(join(dir, 'rows.csv'), 'key,value\na,1\nb,2\nc,3\n')
  const due = Array.from({ length: ROUNDS }, () => LINES)
    .flat()
    .entries()
  const runDue = async (): Promise<void> => {
    for (const [number, line] of due) {
      const { status, output, calls } = await traced(dir, line, number)
      expect.soft(status, `${line}: ${output}`).toBe(0)
      expect.soft(output, line).not.toMatch(DAMAGE)
      // A salvage changes nothing in the log directory, so its real run works there too.
      expect.soft(output.includes('must be stopped'), line).toBe(!line.includes('--salvage'))
      expect(
        calls.some((call) => call.includes('.log"')),
        line,
      ).toBe(true)
      expect
        .soft(
          calls.filter((call) => CHANGE.test(call) || LOCK.test(call)),
          line,
        )
        .toEqual([])
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, runDue))
}, 1_800_000)
