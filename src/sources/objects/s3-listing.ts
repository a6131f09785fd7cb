import {
  ListObjectsCommand,
  type ListObjectsOutput,
  ListObjectsV2Command,
  type S3Client,
} from '@aws-sdk/client-s3'
import { INCOMPLETE_LISTING, type S3Listing } from './s3-messages.ts'
import type { StoredObject } from './store.ts'

interface Page extends Pick<ListObjectsOutput, 'Contents' | 'CommonPrefixes' | 'IsTruncated'> {
  /** The token or marker at which the next page begins, or undefined if the server gave none. */
  readonly next: string | undefined
}

/**
 * Lists all objects and prefixes directly below a prefix, and throws if it cannot get the complete
 * listing. A server that supports only version 1 of ListObjects answers a version 2 request with
 * one page and no token, and is then asked again in version 1.
 */
export async function listPrefix(
  client: S3Client,
  { bucket, prefix }: { readonly bucket: string; readonly prefix: string },
): Promise<S3Listing> {
  const query = { Bucket: bucket, Prefix: prefix, Delimiter: '/' }
  const byToken = async (ContinuationToken?: string): Promise<Page> => {
    const page = await client.send(new ListObjectsV2Command({ ...query, ContinuationToken }))
    return { ...page, next: page.NextContinuationToken }
  }
  const byMarker = async (Marker?: string): Promise<Page> => {
    const page = await client.send(new ListObjectsCommand({ ...query, Marker }))
    const ends = [page.Contents?.at(-1)?.Key ?? '', page.CommonPrefixes?.at(-1)?.Prefix ?? '']
    return {
      ...page,
      next: page.IsTruncated === true ? page.NextMarker || ends.sort()[1] : undefined,
    }
  }
  const listing = (await allPages(byToken)) ?? (await allPages(byMarker))
  if (listing !== undefined) return listing
  const message = 'the server says that the listing is truncated, but does not send the rest'
  throw Object.assign(new Error(message), { name: INCOMPLETE_LISTING })
}

/**
 * Fetches all pages of a listing. Returns undefined if a page is truncated but does not lead to a
 * new one.
 */
async function allPages(pageAt: (start?: string) => Promise<Page>): Promise<S3Listing | undefined> {
  const objects: StoredObject[] = []
  const prefixes: string[] = []
  const seen = new Set([''])
  for (let start: string | undefined; ;) {
    const { Contents = [], CommonPrefixes = [], IsTruncated, next = '' } = await pageAt(start)
    for (const { Key = '', Size = 0, LastModified, ETag } of Contents) {
      objects.push({ key: Key, size: Size, mtimeMs: LastModified?.getTime() ?? 0, etag: ETag })
    }
    for (const { Prefix = '' } of CommonPrefixes) prefixes.push(Prefix)
    if (seen.has(next)) return IsTruncated === true ? undefined : { objects, prefixes }
    seen.add((start = next))
  }
}
