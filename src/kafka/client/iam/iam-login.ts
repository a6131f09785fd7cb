import { InvalidConfigError, type KafkatsError } from '../../../base/errors.ts'
import { awsSettings } from '../../../base/aws-settings.ts'
import type { ClientConfigValues } from '../config-values.ts'
import type { IamLogin } from '../credentials.ts'
import { LoginDeferredError, refusal } from '../refusal.ts'
import { identityName, identityOf } from './identity.ts'
import { KeySource } from './key-source.ts'
import { regionFinder } from './region.ts'
import { signedPayload, signedToken } from './signature.ts'

const HANDLERS = ['sasl.client.callback.handler.class', 'sasl.login.callback.handler.class']
/**
 * The callback handlers of AWS's library. The pattern allows a prefix before the package, which a
 * jar that shades the library adds.
 */
const HANDLER_OF_AWS = /\bmsk\.auth\.iam\.IAM(Client|OAuthBearerLogin)CallbackHandler$/

/**
 * Creates the IAM login to Amazon MSK, which signs with the credentials of AWS.
 *
 * @param options the options of the login module in `sasl.jaas.config`
 * @throws InvalidConfigError
 */
export async function iamLoginOf(
  mechanism: IamLogin['mechanism'],
  { get }: ClientConfigValues,
  options: ClientConfigValues,
  onNote: (text: string) => void = () => undefined,
): Promise<IamLogin> {
  for (const setting of HANDLERS) {
    const handler = get(setting)
    if (handler === undefined || HANDLER_OF_AWS.test(handler)) continue
    throw new InvalidConfigError(`${setting} is not a class of AWS, and kafkats cannot run it`, {
      hint: 'remove it; awsProfileName or awsRoleArn in sasl.jaas.config chooses who logs in',
    })
  }
  const identity = identityOf(options)
  const settings = await awsSettings(onNote, identity.profile)
  const source = new KeySource(identity, settings)
  const regionOf = regionFinder(identity.profile, settings)
  const signed = mechanism === 'OAUTHBEARER' ? signedToken : signedPayload
  return {
    mechanism,
    sign: async (host) => {
      const region = await regionOf(host)
      return signed({ host, region, keys: await source.current(region) })
    },
    rejection: (message) => rejectionOf(message, identityName(identity)),
  }
}

/**
 * Returns an error with a hint for a known rejection. MSK has one error code for all of them, so
 * only the message tells them apart.
 */
function rejectionOf(message: string, identity: string): KafkatsError | undefined {
  const deferred = (hint: string): KafkatsError => new LoginDeferredError(message, { hint })
  const refused = (hint: string): KafkatsError =>
    refusal('SASL_AUTHENTICATION_FAILED', message, { hint })
  if (message.includes('Too many connects'))
    return deferred('MSK limits the rate of new connections to a broker')
  if (message.includes('Session too short'))
    return deferred(`renew the credentials of ${identity}, and check the clock of this machine`)
  if (message.includes('Access denied'))
    return refused(
      `${identity} needs valid credentials, and a policy that allows kafka-cluster:Connect`,
    )
  if (message.includes('Hostname verification failed'))
    return refused("connect by the broker's own host name, and check the region")
  return undefined
}
