/**
 * Recognizes a file that was copied through a terminal, as with `kubectl exec -t`, which puts a CR
 * before each LF. Such a copy looks damaged although its original is intact.
 */
import { closeAfter } from '../../base/close-after.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { FileSystem } from '../../storage/index.ts'
import { countIntactBatches } from './first-batches.ts'

const [LF, CR] = [0x0a, 0x0d]
/**
 * The number of bytes that are examined, which is enough for a batch of Kafka's default limit with
 * its added CRs.
 */
const SAMPLE_BYTES = 2 * 1024 * 1024
/**
 * The number of line ends that a compressed file needs as proof. By chance, so many LFs all follow
 * a CR once in 16 million files.
 */
const MIN_LINE_ENDS = 3

/**
 * Returns a message that names the terminal as the cause, if the first bytes of a file show that;
 * undefined otherwise.
 * @param kind `packed` for a compressed file. A `log` may contain text with such line ends, so only
 * its checksums prove the change.
 */
export function findTerminalNote(
  path: string,
  head: Buffer,
  kind: 'log' | 'packed',
): string | undefined {
  let count = 0
  for (let at = head.indexOf(LF); at >= 0; at = head.indexOf(LF, at + 1), count++)
    if (head[at - 1] !== CR) return undefined
  if (count < (kind === 'log' ? 1 : MIN_LINE_ENDS)) return undefined
  if (kind === 'log') {
    const original = Buffer.from(head.toString('latin1').replaceAll('\r\n', '\n'), 'latin1')
    if (countIntactBatches(original) <= countIntactBatches(head)) return undefined
  }
  return `${path} has passed through a terminal, which has put a CR before each LF. The original may be intact, so do not repair it; copy it again without the -t of kubectl exec, docker exec or ssh`
}

/** Like {@link findTerminalNote}, for a `.log` file in which damage was found. */
export function findTerminalNoteOfLog(fs: FileSystem, path: string): string | undefined {
  return bestEffort(() =>
    closeAfter(fs.open(path, 'read'), (file) => {
      const head = zeroedBuffer(Math.min(file.size(), SAMPLE_BYTES))
      file.read(head, 0, head.length, 0)
      return findTerminalNote(path, head, 'log')
    }),
  )
}
