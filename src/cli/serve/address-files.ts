/**
 * The address files of `serve`: `--ready-file` gets the broker's address and `--control-file` the
 * URL of the control endpoint, so that a script can wait for them.
 */
import { messageOf } from '../../base/platform/system-errors.ts'
import type { OutputPath } from '../../formats/output/output-path.ts'
import { Inputs } from '../../sources/locate/destinations/inputs.ts'
import { filesOfFlags } from '../flags/named-files.ts'
import { serveFlags } from '../flags/serve.ts'
import type { LogLines } from '../log-lines.ts'
import type { ServeFlags } from './settings.ts'

const FLAGS = ['ready-file', 'control-file'] as const

/**
 * Resolves the paths of the address files. Throws InvalidArgumentError if one of them is a file
 * that the broker reads. The code for output files is loaded only if a flag names one.
 * @param read the paths that the broker reads, besides those in its flags
 */
export async function addressFilesOf(
  flags: ServeFlags,
  read: readonly (string | undefined)[],
): Promise<Partial<Record<'readyFile' | 'controlFile', OutputPath | undefined>>> {
  const paths = FLAGS.map((name) => flags[name])
  if (paths.every((path) => path === undefined)) return {}
  const { NO_LOG, OutputPath } = await import('../../formats/output/output-path.ts')
  const inputs = new Inputs([...read, ...filesOfFlags(flags, serveFlags, FLAGS)])
  const [readyFile, controlFile] = paths.map((path) =>
    path === undefined ? undefined : new OutputPath(path, inputs, NO_LOG),
  )
  return { readyFile, controlFile }
}

/**
 * Writes an address file, if there is one. A regular file appears atomically with its content,
 * because a script may be waiting for it. A pipe or a device is written in the background when its
 * reader arrives, unless `signal` is aborted first.
 */
export async function writeAddressFile(
  file: OutputPath | undefined,
  address: string,
  { signal, lines }: { readonly signal: AbortSignal; readonly lines: LogLines },
): Promise<void> {
  if (file === undefined) return
  const writing = file.writeWhole({ force: !file.isDirect, signal }, () => ({
    text: `${address}\n`,
  }))
  if (file.isDirect) {
    writing.catch((error: unknown) => {
      if (!signal.aborted) lines.logUnlimited(messageOf(error), 'error')
    })
  } else await writing
}
