import { existsSync } from 'node:fs'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ExportFile } from '../../formats/export/file.ts'

/**
 * Writes a text to a file, which gets its name when it is complete. An error leaves nothing behind.
 *
 * Throws InvalidArgumentError for a file that exists, unless `force` is set; nothing was made then.
 */
export async function writeWhole<T extends { readonly text: string }>(
  path: string,
  { force }: { readonly force: boolean },
  make: () => Promise<T>,
): Promise<T & { readonly bytes: number }> {
  if (!force && existsSync(path)) {
    throw new InvalidArgumentError(`${path} exists already`, {
      file: path,
      hint: '--force overwrites it',
    })
  }
  // Opened first: a directory that cannot be written to is no reason to wait for the text.
  const file = ExportFile.open(path, { resume: false, force: true, isResumable: false })
  try {
    const made = await make()
    file.write(Buffer.from(made.text))
    const bytes = file.size
    file.commit()
    return { ...made, bytes }
  } finally {
    if (!file.isClosed) file.discard()
  }
}
