/**
 * Configures clients of the AWS SDK so that they use the same region, proxy and CA bundle as the
 * AWS command line.
 */
import { getProfileName, parseKnownFiles } from '@smithy/core/config'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import type { IncomingMessage } from 'node:http'
import { pemBlocks, pemText } from './text/pem.ts'
import { readTextFile } from './text/text-file.ts'
import { HttpRoutes } from './platform/http-routes.ts'
import { systemAuthorities } from './platform/system-authorities.ts'
import { systemErrorReason } from './platform/system-errors.ts'

const CONNECT_TIMEOUT_MS = 10_000
export const IDLE_TIMEOUT_MS = 30_000

export interface AwsSettings {
  /** The profile's entries in the files of `~/.aws`. */
  readonly profile: Readonly<Record<string, string | undefined>>
  readonly regionOfEnvironment: string | undefined
  /** The SDK's HTTP handler, set up with the user's proxy and certificate authorities. */
  readonly requestHandler: NodeHttpHandler
}

/**
 * Reads those settings of the AWS command line which the SDK does not follow by itself. The
 * function sets an environment variable, so the library may call it only in a worker thread, which
 * has its own copy of the environment.
 */
export async function awsSettings(
  onNote: (text: string) => void,
  profileName = getProfileName({}),
): Promise<AwsSettings> {
  const { env } = process
  // This silences the SDK's warning about Node's version, which concerns releases of the SDK that
  // kafkats does not use.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true'
  const profile = (await parseKnownFiles({}))[profileName] ?? {}
  const bundle = env['AWS_CA_BUNDLE'] || profile['ca_bundle'] || env['REQUESTS_CA_BUNDLE']
  const authorities = (): Buffer =>
    Buffer.concat([Buffer.from(bundle ? certificatesIn(bundle, onNote) : ''), systemAuthorities()])
  return {
    profile,
    regionOfEnvironment: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || undefined,
    requestHandler: new RoutedHandler(new HttpRoutes({ authorities })),
  }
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

/**
 * Chooses the HTTP agent for each request. The SDK's own handler has one agent for all servers, but
 * `no_proxy` may exempt only some of them from the proxy.
 */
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
