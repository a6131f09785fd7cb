import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'

/**
 * The type of a request body after {@link addTopicNames}. A struct that has a `topicId` but no
 * field for the topic's name gains `name`.
 */
export type WithTopicNames<Body> = Body extends readonly (infer Element)[]
  ? readonly WithTopicNames<Element>[]
  : Body extends Uint8Array | string | number | bigint | boolean | null
    ? Body
    : { readonly [Field in keyof Body]: WithTopicNames<Body[Field]> } & AddedName<Body>

type AddedName<Struct> = 'topicId' extends keyof Struct
  ? 'topic' extends keyof Struct
    ? unknown
    : 'name' extends keyof Struct
      ? unknown
      : { readonly name: string }
  : unknown

/**
 * Puts the topic's name beside each `topicId` in a decoded request, so that an interceptor works
 * with every version of its API. The name goes where older versions have it, which is `topic` or
 * `name`. It stays empty for an id that the broker does not know.
 */
export function addTopicNames(value: unknown, image: MetadataImage): void {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
  for (const child of Object.values(value)) addTopicNames(child, image)
  const struct = value as Record<string, unknown>
  const { topicId } = struct
  if (typeof topicId !== 'string') return
  const field = 'topic' in struct ? 'topic' : 'name'
  const given = field in struct ? struct[field] : ''
  struct[field] = given || (image.topicsById.get(topicId)?.name ?? given)
}
