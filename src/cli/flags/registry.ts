/** Makes the client for the `--schema-registry` of `mirror` and `restore`. */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Registry } from '../../formats/decode/schemas/registry.ts'

/** Returns undefined without the flag. Throws InvalidArgumentError for a malformed URL. */
export async function registryOf(
  flags: Partial<Record<'command-config' | 'schema-registry', string | undefined>>,
  signal?: AbortSignal,
): Promise<Registry | undefined> {
  const { 'schema-registry': urls, 'command-config': loginFile } = flags
  if (urls === undefined) return undefined
  // Such a URL would list the subjects of all contexts, but read and write those of one.
  if (/\/contexts\/[^/@]+\/?(,|$)/.test(urls)) {
    throw new InvalidArgumentError('--schema-registry names a context, but a backup has them all', {
      hint: 'leave /contexts/NAME out of the URL',
    })
  }
  const client = await import('../../formats/decode/schemas/registry.ts')
  return new client.Registry(urls, { loginFile, signal })
}
