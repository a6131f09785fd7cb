import { ATTACKS_BY_ADMINISTRATION } from './administration.ts'
import { ATTACKS } from './attacks.ts'
import { ATTACKS_IN_THE_BACKGROUND } from './background.ts'
import { ATTACKS_BY_CHOICE } from './chosen.ts'
import { ATTACKS_ON_COORDINATORS } from './coordinators.ts'
import { ATTACKS_BY_CROWDS } from './crowds.ts'
import { ATTACKS_BY_DELETIONS } from './deletions.ts'
import { ATTACKS_ON_THE_DISK } from './disk.ts'
import { ATTACKS_ON_ENDINGS } from './endings.ts'
import { ATTACKS_ON_A_FULL_DISK } from './full-disk.ts'
import { ATTACKS_IN_CORNERS } from './memory/corners.ts'
import { ATTACKS_AT_EDGES } from './memory/edges.ts'
import { ATTACKS_BY_LISTS } from './memory/lists.ts'
import { ATTACKS_BY_OVERFLOWS } from './memory/overflows.ts'
import { ATTACKS_BY_PINS } from './memory/pins.ts'
import { ATTACKS_AT_SEAMS } from './memory/seams.ts'
import { ATTACKS_BY_TIDES } from './memory/tides.ts'
import { ATTACKS_BY_DRIFTS } from './memory/drifts.ts'
import { ATTACKS_BY_EDDIES } from './memory/eddies.ts'
import { ATTACKS_IN_SHOALS } from './memory/shoals.ts'
import { MORE_ATTACKS_IN_SHOALS } from './memory/shoals-again.ts'
import { ATTACKS_ON_REEFS } from './memory/reefs.ts'
import { ATTACKS_IN_STRAITS } from './memory/straits.ts'
import { ATTACKS_IN_CHANNELS } from './memory/channels.ts'
import { ATTACKS_IN_SOUNDS } from './memory/sounds.ts'
import { ATTACKS_IN_LAGOONS } from './memory/lagoons.ts'
import { ATTACKS_IN_HARBOURS } from './memory/harbours.ts'
import { ATTACKS_IN_ESTUARIES } from './memory/estuaries.ts'
import { ATTACKS_IN_INLETS } from './memory/inlets.ts'
import { ATTACKS_IN_NARROWS } from './memory/narrows.ts'
import { ATTACKS_ON_GROUPS } from './groups.ts'
import { ATTACKS_BY_HOLDING } from './holding.ts'
import { ATTACKS_AT_LIMITS } from './limits.ts'
import { ATTACKS_BY_NUMBER } from './many.ts'
import { ATTACKS_ON_REPLICAS } from './member/replicas.ts'
import { ATTACKS_ON_VERIFICATION } from './member/transactions.ts'
import { ATTACKS_BY_ANSWERS } from './member/answers.ts'
import { ATTACKS_BY_BACKLOGS } from './member/backlogs.ts'
import { ATTACKS_BY_CURRENTS } from './member/currents.ts'
import { ATTACKS_BY_EVENTS } from './member/events.ts'
import { ATTACKS_BY_NAMES } from './member/names.ts'
import { ATTACKS_BY_COPIES } from './node/copies.ts'
import { ATTACKS_BY_REMAINS } from './node/remains.ts'
import { ATTACKS_BY_CIPHERS } from './node/ciphers.ts'
import { ATTACKS_BY_CYCLES } from './node/cycles.ts'
import { ATTACKS_AT_ENTRANCES } from './node/entrances.ts'
import { ATTACKS_BY_EXTREMES } from './node/extremes.ts'
import { ATTACKS_BY_FOLDERS } from './node/folders.ts'
import { ATTACKS_BY_GAPS } from './node/gaps.ts'
import { ATTACKS_BY_GREETINGS } from './node/greetings.ts'
import { ATTACKS_BY_HEAPS } from './node/heaps.ts'
import { ATTACKS_BY_HOSTAGES } from './node/hostages.ts'
import { ATTACKS_ON_LANES } from './node/lanes.ts'
import { ATTACKS_BY_OFFERS } from './node/offers.ts'
import { ATTACKS_BY_LEFTOVERS } from './node/leftovers.ts'
import { ATTACKS_BY_LOOPHOLES } from './node/loopholes.ts'
import { ATTACKS_BY_MIXTURES } from './node/mixtures.ts'
import { ATTACKS_ON_QUEUES } from './node/queues.ts'
import { ATTACKS_ON_RESTARTS } from './node/restarts.ts'
import { ATTACKS_BY_ROLLS } from './node/rolls.ts'
import { ATTACKS_BY_STALLS } from './node/stalls.ts'
import { ATTACKS_BY_SURPRISES } from './node/surprises.ts'
import { ATTACKS_BY_SURROUNDINGS } from './node/surroundings.ts'
import { ATTACKS_ON_UPKEEP } from './node/upkeep.ts'
import { ATTACKS_BY_WAITING } from './node/waiting.ts'
import { ATTACKS_BY_VALUES } from './node/values.ts'
import { ATTACKS_BY_LEADERS } from './member/leaders.ts'
import { ATTACKS_BY_PEERS } from './member/peers.ts'
import { ATTACKS_ON_LINKS } from './member/links.ts'
import { ATTACKS_BY_OUTAGES } from './member/outages.ts'
import { ATTACKS_BY_WAITS } from './member/waits.ts'
import { ATTACKS_ON_A_MOUNT } from './read-only.ts'
import { ATTACKS_BY_PIECES, ATTACKS_BY_REQUESTS } from './requests.ts'
import { ATTACKS_BY_SCALE } from './scale.ts'
import { ATTACKS_BY_SETTINGS } from './settings.ts'
import { ATTACKS_BY_TEXTS } from './texts.ts'
import { ATTACKS_BY_TLS } from './tls.ts'
import { ATTACKS_ON_A_WIDE_TOPIC } from './wide.ts'

export const ALL_ATTACKS = [
  ...ATTACKS,
  ...ATTACKS_BY_NUMBER,
  ...ATTACKS_ON_A_WIDE_TOPIC,
  ...ATTACKS_BY_CROWDS,
  ...ATTACKS_ON_COORDINATORS,
  ...ATTACKS_BY_TEXTS,
  ...ATTACKS_ON_THE_DISK,
  ...ATTACKS_BY_CHOICE,
  ...ATTACKS_BY_SETTINGS,
  ...ATTACKS_ON_GROUPS,
  ...ATTACKS_BY_ADMINISTRATION,
  ...ATTACKS_IN_THE_BACKGROUND,
  ...ATTACKS_BY_REQUESTS,
  ...ATTACKS_AT_LIMITS,
  ...ATTACKS_BY_TLS,
  ...ATTACKS_BY_HOLDING,
  ...ATTACKS_ON_A_FULL_DISK,
  ...ATTACKS_ON_A_MOUNT,
  ...ATTACKS_BY_PIECES,
  ...ATTACKS_ON_ENDINGS,
  ...ATTACKS_ON_VERIFICATION,
  ...ATTACKS_ON_REPLICAS,
  ...ATTACKS_BY_DELETIONS,
  ...ATTACKS_BY_SCALE,
  ...ATTACKS_BY_EVENTS,
  ...ATTACKS_BY_VALUES,
  ...ATTACKS_BY_LEFTOVERS,
  ...ATTACKS_BY_LEADERS,
  ...ATTACKS_BY_PEERS,
  ...ATTACKS_BY_OUTAGES,
  ...ATTACKS_BY_WAITS,
  ...ATTACKS_BY_ROLLS,
  ...ATTACKS_BY_WAITING,
  ...ATTACKS_BY_STALLS,
  ...ATTACKS_ON_UPKEEP,
  ...ATTACKS_AT_ENTRANCES,
  ...ATTACKS_BY_CYCLES,
  ...ATTACKS_ON_LANES,
  ...ATTACKS_ON_RESTARTS,
  ...ATTACKS_BY_SURPRISES,
  ...ATTACKS_BY_HEAPS,
  ...ATTACKS_BY_LOOPHOLES,
  ...ATTACKS_BY_COPIES,
  ...ATTACKS_BY_REMAINS,
  ...ATTACKS_BY_HOSTAGES,
  ...ATTACKS_BY_GAPS,
  ...ATTACKS_BY_GREETINGS,
  ...ATTACKS_ON_LINKS,
  ...ATTACKS_BY_CIPHERS,
  ...ATTACKS_BY_OFFERS,
  ...ATTACKS_BY_SURROUNDINGS,
  ...ATTACKS_BY_ANSWERS,
  ...ATTACKS_BY_FOLDERS,
  ...ATTACKS_BY_EXTREMES,
  ...ATTACKS_ON_QUEUES,
  ...ATTACKS_BY_MIXTURES,
  ...ATTACKS_BY_PINS,
  ...ATTACKS_AT_EDGES,
  ...ATTACKS_IN_CORNERS,
  ...ATTACKS_AT_SEAMS,
  ...ATTACKS_BY_LISTS,
  ...ATTACKS_BY_BACKLOGS,
  ...ATTACKS_BY_NAMES,
  ...ATTACKS_BY_OVERFLOWS,
  ...ATTACKS_BY_TIDES,
  ...ATTACKS_BY_DRIFTS,
  ...ATTACKS_BY_CURRENTS,
  ...ATTACKS_BY_EDDIES,
  ...ATTACKS_IN_SHOALS,
  ...ATTACKS_ON_REEFS,
  ...ATTACKS_IN_STRAITS,
  ...ATTACKS_IN_CHANNELS,
  ...ATTACKS_IN_SOUNDS,
  ...ATTACKS_IN_LAGOONS,
  ...ATTACKS_IN_HARBOURS,
  ...ATTACKS_IN_ESTUARIES,
  ...ATTACKS_IN_INLETS,
  ...ATTACKS_IN_NARROWS,
  ...MORE_ATTACKS_IN_SHOALS,
]
