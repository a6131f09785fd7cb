import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { getProfileName, parseKnownFiles } from '@smithy/core/config'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import type { IncomingMessage } from 'node:http'
import { HttpRoutes } from '../../base/platform/http-routes.ts'
import { systemAuthorities } from '../../base/platform/system-authorities.ts'
import { systemErrorReason } from '../../base/platform/system-errors.ts'
import { pemBlocks, pemText } from '../../base/text/pem.ts'
import { readTextFile } from '../../base/text/text-file.ts'
import type { S3Options } from './s3-messages.ts'

const CONNECT_TIMEOUT_MS = 10_000
export const IDLE_TIMEOUT_MS = 30_000
/** Any region answers with the one that has the bucket, and other servers than AWS seldom have regions. */
const DEFAULT_REGION = 'us-east-1'

/** The SDK has no switch for this. Empty credentials keep it from looking for some. */
const UNSIGNED = {
  credentials: { accessKeyId: '', secretAccessKey: '' },
  signer: { sign: (request) => Promise.resolve(request) },
} satisfies S3ClientConfig

/**
 * Makes a client that also follows those settings of the AWS command line which the SDK does not read. Call it only in a worker
 * thread, because it changes the environment, of which a thread has its own copy.
 */
export async function s3Client(
  { s3Endpoint: endpoint, noSignRequest }: S3Options,
  onNote: (text: string) => void,
): Promise<S3Client> {
  const { env } = process
  // The warning is about releases of the SDK that kafkats does not use.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true'
  const profile = (await parseKnownFiles({}))[getProfileName({})] ?? {}
  const bundle = env['AWS_CA_BUNDLE'] || profile['ca_bundle'] || env['REQUESTS_CA_BUNDLE']
  const authorities = (): Buffer =>
    Buffer.concat([Buffer.from(bundle ? certificatesIn(bundle, onNote) : ''), systemAuthorities()])
  const requestHandler = new RoutedHandler(new HttpRoutes({ authorities, onNote }))
  const ownEndpoint = endpoint ?? env['AWS_ENDPOINT_URL_S3'] ?? env['AWS_ENDPOINT_URL']
  const style = profile['s3.addressing_style'] ?? (profile['endpoint_url'] && 'path')
  return new S3Client({
    region:
      env['AWS_REGION'] ||
      env['AWS_DEFAULT_REGION'] ||
      (await new S3Client().config.region().catch(() => DEFAULT_REGION)),
    ...(endpoint !== undefined && { endpoint }),
    ...(noSignRequest === true && UNSIGNED),
    forcePathStyle: ownEndpoint !== undefined || style === 'path',
    followRegionRedirects: true,
    // A checksum of S3 covers a whole object, and ranges are read.
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler,
    // The client for SSO does not inherit the handler, and needs the proxy and the authorities too.
    credentialDefaultProvider: (init: object) =>
      defaultProvider({ ...init, clientConfig: { requestHandler } }),
  })
}

function certificatesIn(bundle: string, onNote: (text: string) => void): string {
  let reason = 'it holds no certificate in PEM'
  try {
    const blocks = pemBlocks(readTextFile(bundle)).filter(({ label }) =>
      label.endsWith('CERTIFICATE'),
    )
    if (blocks.length > 0) return pemText(blocks)
  } catch (error) {
    reason = systemErrorReason(error)
  }
  onNote(`the CA bundle ${bundle} is ignored: ${reason}`)
  return ''
}

/** The SDK's handler has one agent for all servers, and `no_proxy` may name only some of them. */
class RoutedHandler extends NodeHttpHandler {
  readonly #routes: HttpRoutes

  constructor(routes: HttpRoutes) {
    super()
    this.#routes = routes
  }

  override handle(
    ...call: Parameters<NodeHttpHandler['handle']>
  ): ReturnType<NodeHttpHandler['handle']> {
    const [{ protocol, hostname, port = '' }] = call
    const timeouts = { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: IDLE_TIMEOUT_MS }
    return this.#routes.send({
      url: new URL(`${protocol}//${hostname}:${port}`),
      send: (agent) =>
        new NodeHttpHandler({ ...timeouts, httpAgent: agent, httpsAgent: agent }).handle(...call),
      messageOf: ({ response }) => response.body as IncomingMessage,
    })
  }
}
