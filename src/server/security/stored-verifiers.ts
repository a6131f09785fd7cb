import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { SCRAM_TYPES } from './scram.ts'
import type { StoredVerifiers } from './users.ts'

/** The number of users whose salts and iterations the fake verifiers of unknown names imitate. */
const SAMPLED_USERS = 64

/** Gives access to the SCRAM credentials in the metadata, which an administrator has created. */
export function storedVerifiers(image: () => MetadataImage): StoredVerifiers {
  return {
    of: (user, mechanism) => image().scramCredentials.get(user)?.get(SCRAM_TYPES[mechanism]),
    samples: (mechanism) => {
      const found = []
      for (const credentials of image().scramCredentials.values()) {
        if (found.push(credentials.get(SCRAM_TYPES[mechanism])) === SAMPLED_USERS) break
      }
      return found.filter((each) => each !== undefined)
    },
  }
}
