import { readRecords, verify } from '../../src/operations/index.ts'

const { ok, findings } = await verify('backup', { signal: AbortSignal.timeout(600_000) })
for (const { severity, file, message } of findings) {
  if (severity !== 'info') console.log(severity, file, message)
}
if (!ok) process.exitCode = 1

for await (const { offset, value } of readRecords('backup/keyed-0', { key: 'user-1' })) {
  console.log(offset, value)
}
