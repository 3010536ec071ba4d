/*
 * A SPIN model of how a round is decided (protocol.md, "Deciding", "Answering" and "Epochs"). The default committee is
 * 2-of-4. `libs/protocol/test/decision-model.full.spec.ts` checks every state, and confirms that the checker finds each of
 * the bugs that the macros below can inject.
 *
 * Without -DLIVE, the model checks safety. The coordinator and one member are corrupt. The coordinator tries to open two
 * sets under one round number, in one epoch or in two. It has every vote that a member has sent, and can deliver any
 * message to any member at any time.
 *
 * With -DLIVE, the model checks liveness. The coordinator is honest, and one member is silent or malicious. Messages
 * can be delayed or fail, but are eventually delivered.
 *
 * With -DEMPTY_SEAT, an epoch may leave one seat empty, and computes its quorum from the remaining members. For safety,
 * the coordinator omits any honest candidate, or none, separately in each epoch. Omitting a corrupt candidate would
 * only cost it a vote. For liveness, the omitted candidate is one of the faulty ones.
 */
#ifndef MEMBERS
#define MEMBERS 4
#define CORRUPT 1
#endif
#ifdef QUORUM                    /* Injected bug: the quorum has a different value. */
#define QUORUM_OF(members) QUORUM
#else
#define QUORUM_OF(members) (((members) + CORRUPT) / 2 + 1)
#endif
#ifndef SPARE
#define SPARE 0                  /* Number of candidates in excess of the committee size. */
#endif
#define HONEST (MEMBERS - CORRUPT + SPARE)

/* A vote is `ready` for the first or the second set, or `abort`. */
#define ABORT 3
byte votes[4];                   /* Votes that the coordinator has received, by value. */

#ifndef LIVE

bool twoEpochs;
byte vote[HONEST];               /* Each member's durably stored vote. */
byte sent[HONEST];               /* Bit mask of the votes that each member has sent. */
byte answered[HONEST];
bool erased[HONEST];             /* The member has erased the first epoch's secrets, votes and answers. */
bool spoke[HONEST];              /* The member voted in the round. This record survives erasure. */
bool opened[3];
byte omitted[3] = HONEST;        /* The candidate without a seat in each epoch, or HONEST if the committee is full. */

#define EPOCH(set) (twoEpochs && set == 2 -> 2 : 1)
#define SEATED(i, epoch) (i != omitted[epoch] && (epoch == 1 -> i < MEMBERS - CORRUPT && !erased[i] : i >= SPARE))
#define REACHES(v, epoch) (votes[v] + CORRUPT >= QUORUM_OF(MEMBERS - (omitted[epoch] < HONEST)))
#define DECIDED(v) (REACHES(v, EPOCH(v)) || v == ABORT && REACHES(v, EPOCH(2)))

#ifdef SECOND_VOTE               /* Injected bug: a member that voted `ready` can still vote `abort`. */
#define MAY_ABORT(i) (vote[i] != ABORT)
#else
#define MAY_ABORT(i) (vote[i] == 0)
#endif

init {
  byte i, set;
  if :: twoEpochs = false :: twoEpochs = true fi;
#ifdef EMPTY_SEAT
  atomic { select(i : 0 .. HONEST); omitted[1] = i; select(i : 0 .. HONEST); omitted[2] = i; i = 0 };
#endif
  do
  :: atomic {
       select(i : 0 .. HONEST - 1);
       select(set : 1 .. 2);
       if
       :: SEATED(i, EPOCH(set)) && vote[i] == 0 && !spoke[i] -> vote[i] = set
       :: SEATED(i, EPOCH(set)) && MAY_ABORT(i) && !spoke[i] -> vote[i] = ABORT
       :: vote[i] != 0 && !(sent[i] >> vote[i] & 1) -> sent[i] = sent[i] | 1 << vote[i]; votes[vote[i]]++
       /* One honest member's sums and the corrupt members' seeds are enough to open a set. */
       :: SEATED(i, EPOCH(set)) && DECIDED(set) && (answered[i] == 0 || answered[i] == set) && !opened[set] ->
            answered[i] = set; opened[set] = true
       :: twoEpochs && !erased[i] && i < MEMBERS - CORRUPT ->
            erased[i] = true;
#ifndef FORGETS                  /* Injected bug: erasing an epoch also erases the record of the vote. */
            spoke[i] = vote[i] != 0;
#endif
            vote[i] = 0; answered[i] = 0
#ifdef VOLATILE                  /* Injected bug: votes are sent before they are durable. */
       :: vote[i] != 0 -> vote[i] = 0
#endif
       :: else
       fi;
       i = 0; set = 0;
       assert(!(opened[1] && opened[2]));
       assert(DECIDED(1) + DECIDED(2) + DECIDED(ABORT) <= 1)
     }
  od
}

#else

#define READY 1
#define FOR_READY 1              /* Bit flags for the votes that the coordinator requests. */
#define FOR_ABORT 2
bool proposed, wantsAbort, gaveUp;

#ifdef EMPTY_SEAT
#define SIZE (MEMBERS - 1)
#else
#define SIZE MEMBERS
#endif
#define DECIDED (votes[READY] >= QUORUM_OF(SIZE) || votes[ABORT] >= QUORUM_OF(SIZE))
#define CAN_ABORT (votes[READY] <= SIZE - QUORUM_OF(SIZE))
#ifdef STOPS_ASKING              /* Injected bug: the coordinator stops requesting votes after giving up. */
#define ASKS (!DECIDED && !gaveUp)
#else
#define ASKS (!DECIDED)
#endif
#define WORK ((ASKS && proposed -> FOR_READY : 0) + (ASKS && wantsAbort && CAN_ABORT -> FOR_ABORT : 0))

/* Loops until the round is decided. If no progress is possible, SPIN reports an invalid end state. */
active proctype coordinator() {
  if :: proposed = true :: wantsAbort = true fi;
  do
  :: DECIDED -> break
  /* The voting timeout and the decision timeout. Either can expire before a slow member has voted. */
  :: atomic { !wantsAbort && CAN_ABORT -> wantsAbort = true }
  :: atomic { !gaveUp -> gaveUp = true }
  od
}

active [HONEST] proctype member() {
  byte asked, own;
  bool failed;                   /* The member's first attempt to process the round failed. */
end:
  do
  :: atomic { WORK != 0 -> asked = WORK };
     /* The work item may be stale by the time the member processes it. */
     if
     :: atomic { asked & FOR_READY -> own = READY; break }
     :: atomic { asked & FOR_READY && !failed -> failed = true }
     :: atomic { asked == FOR_ABORT -> own = ABORT; break }
#ifdef GIVES_UP                  /* Injected bug: a member votes `abort` after repeated failures. */
     :: atomic { asked == FOR_READY + FOR_ABORT && failed -> own = ABORT; break }
#endif
#ifdef BELIEVES_ERRORS           /* Injected bug: a member votes `abort` after a single 404 response. */
     :: atomic { asked == FOR_READY + FOR_ABORT -> own = ABORT; break }
#endif
     fi
  od;
  votes[own]++
}

#if SIZE > HONEST
active [SIZE - HONEST] proctype liar() {
  if
  :: atomic { proposed -> votes[READY]++ }
  :: atomic { wantsAbort -> votes[ABORT]++ }
  :: skip
  fi
}
#endif
#endif
