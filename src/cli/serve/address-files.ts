import { messageOf } from '../../base/platform/system-errors.ts'
import type { OutputPath } from '../../formats/output/output-path.ts'
import { Inputs } from '../../sources/locate/inputs.ts'
import { filesOfFlags } from '../flags/named-files.ts'
import { serveFlags } from '../flags/serve.ts'
import type { LogLines } from '../log-lines.ts'
import type { ServeFlags } from './settings.ts'

const FLAGS = ['ready-file', 'control-file'] as const

/** Throws InvalidArgumentError for a file that the broker reads. The code for outputs is loaded only if a flag names one. */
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

/** A file appears with its content, because a script may be waiting for it. A pipe gets it when its reader comes, until the signal. */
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
      if (!signal.aborted) lines.tell(messageOf(error), 'error')
    })
  } else await writing
}
