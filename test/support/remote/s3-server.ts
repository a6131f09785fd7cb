import { once } from 'node:events'
import type { RequestListener, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Worker } from 'node:worker_threads'
import { atEndOfFile } from '../cleanup.ts'
import type { Certificate } from '../server/certificate.ts'

/** What the server does in place of answering a request whose path and query, decoded, match. */
export interface S3Fault {
  readonly match: string
  /** It spares the requests whose Authorization header matches. */
  readonly unlessLogin?: string
  /** How many requests it takes; all by default. */
  times?: number
  readonly error?: readonly [status: number, code: string]
  /** `hold` answers when the faults are replaced. `version-1` lists by markers alone, and `first-page` never gets further. */
  readonly action?: 'cut-body' | 'hang-up' | 'other-etag' | 'hold' | 'version-1' | 'first-page'
}

export interface S3Request {
  /** `bucket/key`; undefined for a listing. */
  readonly object: string | undefined
  readonly bytes: number
}

export interface S3Server {
  readonly endpoint: string
  /** Replaces the faults. @returns the requests since the last call */
  reset(faults?: readonly S3Fault[]): Promise<readonly S3Request[]>
  /** Resolves when a request is held. */
  held(): Promise<unknown>
}

/**
 * The two calls of S3 that kafkats makes, over the directories in `dir` as buckets, until the test file ends. It checks no signatures.
 * It runs in a thread, because a command blocks its own while it waits.
 */
export async function startS3Server(dir: string, tls?: Certificate): Promise<S3Server> {
  const worker = new Worker(S3_SERVER_CODE, {
    eval: true,
    workerData: dir,
    argv: tls === undefined ? [] : [tls.cert, tls.key],
  })
  atEndOfFile(async () => void (await worker.terminate()))
  worker.on('message', ([event, value]: [string, unknown]) => worker.emit(event, value))
  const [port] = (await once(worker, 'listening')) as [number]
  return {
    endpoint: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    held: () => once(worker, 'held'),
    async reset(faults = []) {
      worker.postMessage(faults)
      return ((await once(worker, 'requests')) as [S3Request[]])[0]
    },
  }
}

/** What the thread runs. */
export const S3_SERVER_CODE = `(${serve.toString()})()`

/** It is passed to the thread as text, so it uses nothing of this module. */
function serve(): void {
  const fs = process.getBuiltinModule('node:fs')
  const threads = process.getBuiltinModule('node:worker_threads')
  const logDir = threads.workerData as string
  const PAGE_KEYS = 100
  let faults: S3Fault[] = []
  const requests: S3Request[] = []
  const held: (() => void)[] = []
  const fail = (response: ServerResponse, status: number, code: string): void => {
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${code}</Message></Error>`)
  }
  const list = (
    response: ServerResponse,
    bucket: string,
    query: URLSearchParams,
    action: S3Fault['action'],
  ): void => {
    const prefix = query.get('prefix') ?? ''
    const dir = `${logDir}/${bucket}/${prefix}`
    const names = fs.existsSync(dir) ? fs.readdirSync(dir).sort() : []
    const marker = query.get('marker') ?? ''
    const start =
      query.get('continuation-token') ?? names.filter((name) => prefix + name <= marker).length
    const from = action === 'first-page' ? 0 : Number(start)
    const entries = names.slice(from, from + PAGE_KEYS).map((name) => {
      const stats = fs.statSync(dir + name)
      if (stats.isDirectory())
        return `<CommonPrefixes><Prefix>${prefix}${name}/</Prefix></CommonPrefixes>`
      return `<Contents><Key>${prefix}${name}</Key><Size>${stats.size}</Size><ETag>"${stats.mtimeMs}"</ETag><LastModified>${stats.mtime.toISOString()}</LastModified></Contents>`
    })
    const next = from + PAGE_KEYS
    const token =
      action === 'version-1' ? '' : `<NextContinuationToken>${next}</NextContinuationToken>`
    const more = next < names.length ? `<IsTruncated>true</IsTruncated>${token}` : ''
    requests.push({ object: undefined, bytes: 0 })
    response.end(`<ListBucketResult>${more}${entries.join('')}</ListBucketResult>`)
  }
  const get = (response: ServerResponse, object: string, range: string, fault?: S3Fault): void => {
    const { size, mtimeMs } = fs.statSync(`${logDir}/${object}`)
    const [first = 0, last = 0] = range.slice('bytes='.length).split('-').map(Number)
    const bytes = last - first + 1
    requests.push({ object, bytes })
    response.writeHead(206, {
      'content-length': bytes,
      'content-range': `bytes ${first}-${last}/${size}`,
      etag: fault?.action === 'other-etag' ? '"other"' : `"${mtimeMs}"`,
    })
    if (fault?.action === 'cut-body') response.write('x', () => response.destroy())
    else fs.createReadStream(`${logDir}/${object}`, { start: first, end: last }).pipe(response)
  }
  const respond: RequestListener = (request, response) => {
    const url = new URL(request.url ?? '', 'http://127.0.0.1')
    const object = decodeURIComponent(url.pathname).slice(1)
    const [bucket = ''] = object.split('/')
    const text = `${object}?${url.searchParams.get('prefix') ?? ''}`
    const fault = faults.find(
      ({ match, times, unlessLogin = '(?!)' }) =>
        times !== 0 &&
        !new RegExp(unlessLogin).test(request.headers.authorization ?? '') &&
        new RegExp(match).test(text),
    )
    if (fault?.times !== undefined) fault.times--
    const answer = (): void => {
      if (!fs.existsSync(`${logDir}/${bucket}`)) fail(response, 404, 'NoSuchBucket')
      else if (url.searchParams.has('delimiter'))
        list(response, bucket, url.searchParams, fault?.action)
      else if (!fs.existsSync(`${logDir}/${object}`)) fail(response, 404, 'NoSuchKey')
      else get(response, object, request.headers.range ?? '', fault)
    }
    if (fault?.error !== undefined) fail(response, ...fault.error)
    else if (fault?.action === 'hang-up') response.destroy()
    else if (fault?.action !== 'hold') answer()
    else threads.parentPort?.postMessage(['held', held.push(answer)])
  }
  const [cert, key] = process.argv.slice(2)
  const server =
    key === undefined
      ? process.getBuiltinModule('node:http').createServer(respond)
      : process.getBuiltinModule('node:https').createServer({ cert, key }, respond)
  threads.parentPort?.on('message', (next: S3Fault[]) => {
    faults = next
    for (const answer of held.splice(0)) answer()
    threads.parentPort?.postMessage(['requests', requests.splice(0)])
  })
  server.listen(0, '127.0.0.1', () => {
    threads.parentPort?.postMessage(['listening', (server.address() as AddressInfo).port])
  })
}
