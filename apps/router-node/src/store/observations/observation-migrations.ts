/** The schema of `observations.db`, which holds the gateway's reports. Released migrations must never change. */
import { type Migration } from '@secagg/journal/sqlite';

/** The file is in the data directory, next to `router.db`. */
export const OBSERVATIONS_FILE = 'observations.db';

export const observationMigrations: readonly Migration[] = [
  `
      -- taken_by: the round (cluster/number) that has the observation, NULL while it waits for one.
      -- requester: keyed hash of who sent the request, NULL when that was not said.
      -- ready: 0 for what a requester has waiting under one key beyond its limit for a round: no round can take it yet.
      CREATE TABLE observation (
        id INTEGER PRIMARY KEY AUTOINCREMENT, key TEXT NOT NULL, body TEXT NOT NULL, requester TEXT, received_at_ms INTEGER NOT NULL,
        taken_by TEXT, ready INTEGER NOT NULL DEFAULT 1
      );
      CREATE INDEX observation_ready ON observation (key, id, requester) WHERE taken_by IS NULL AND ready = 1;
      CREATE INDEX observation_held_back ON observation (key, requester, id) WHERE taken_by IS NULL AND ready = 0;
      CREATE INDEX observation_by_age ON observation (received_at_ms) WHERE taken_by IS NULL;
      CREATE INDEX observation_by_round ON observation (taken_by) WHERE taken_by IS NOT NULL;

      -- How many are ready for each requester and key, where there is a limit.
      CREATE TABLE requester_queue (key TEXT NOT NULL, requester TEXT NOT NULL, ready INTEGER NOT NULL, PRIMARY KEY (key, requester)) WITHOUT ROWID;

      -- Counts, so that nobody has to count: by key what waits, and altogether.
      CREATE TABLE observation_count (key TEXT PRIMARY KEY, waiting INTEGER NOT NULL) WITHOUT ROWID;
      CREATE TABLE observation_total (id INTEGER PRIMARY KEY CHECK (id = 1), waiting INTEGER NOT NULL, taken INTEGER NOT NULL);
      INSERT INTO observation_total VALUES (1, 0, 0);

      CREATE TRIGGER observation_waits AFTER INSERT ON observation WHEN new.taken_by IS NULL BEGIN
        INSERT INTO observation_count VALUES (new.key, 1) ON CONFLICT (key) DO UPDATE SET waiting = waiting + 1;
        UPDATE observation_total SET waiting = waiting + 1;
      END;
      CREATE TRIGGER observation_comes_taken AFTER INSERT ON observation WHEN new.taken_by IS NOT NULL BEGIN
        UPDATE observation_total SET taken = taken + 1;
      END;
      CREATE TRIGGER observation_is_taken AFTER UPDATE OF taken_by ON observation WHEN old.taken_by IS NULL AND new.taken_by IS NOT NULL BEGIN
        UPDATE observation_count SET waiting = waiting - 1 WHERE key = old.key;
        DELETE FROM observation_count WHERE key = old.key AND waiting = 0;
        UPDATE observation_total SET waiting = waiting - 1, taken = taken + 1;
      END;
      CREATE TRIGGER observation_is_given_back AFTER UPDATE OF taken_by ON observation WHEN old.taken_by IS NOT NULL AND new.taken_by IS NULL BEGIN
        INSERT INTO observation_count VALUES (new.key, 1) ON CONFLICT (key) DO UPDATE SET waiting = waiting + 1;
        UPDATE observation_total SET waiting = waiting + 1, taken = taken - 1;
      END;
      CREATE TRIGGER observation_is_dropped AFTER DELETE ON observation WHEN old.taken_by IS NULL BEGIN
        UPDATE observation_count SET waiting = waiting - 1 WHERE key = old.key;
        DELETE FROM observation_count WHERE key = old.key AND waiting = 0;
        UPDATE observation_total SET waiting = waiting - 1;
      END;
      CREATE TRIGGER observation_is_published AFTER DELETE ON observation WHEN old.taken_by IS NOT NULL BEGIN
        UPDATE observation_total SET taken = taken - 1;
      END;

      CREATE TABLE accepted_batch (
        idempotency_key TEXT PRIMARY KEY, digest BLOB NOT NULL, accepted INTEGER NOT NULL, skipped INTEGER NOT NULL DEFAULT 0, at_ms INTEGER NOT NULL
      ) WITHOUT ROWID;
      CREATE INDEX accepted_batch_by_age ON accepted_batch (at_ms);

      -- A ready-made signal; at most one waits (taken_by NULL) for a round.
      CREATE TABLE local_signal (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT NOT NULL, taken_by TEXT);

      -- Rounds that have data of this router, and how many observations.
      CREATE TABLE claim (round_key TEXT PRIMARY KEY, observations INTEGER NOT NULL) WITHOUT ROWID;

      -- The keys of the last round that was prepared for; none before the first.
      CREATE TABLE catalogue (key TEXT PRIMARY KEY) WITHOUT ROWID;

      -- Present once the bodies are sealed under the store key; the key of the digests of batches, sealed itself, so that another store key
      -- is noticed at once.
      CREATE TABLE digest_key (id INTEGER PRIMARY KEY CHECK (id = 1), sealed BLOB NOT NULL);

      -- requests_per_requester: the limit that the column ready follows, NULL for none.
      -- imported: 1 once the observations that router.db held before are here.
      CREATE TABLE state (id INTEGER PRIMARY KEY CHECK (id = 1), requests_per_requester INTEGER, imported INTEGER NOT NULL);
      INSERT INTO state VALUES (1, NULL, 0);
    `,
  `
      -- Requests that were reported under a name, by its keyed hash: so that each counts once, and a score that comes later finds its observation.
      CREATE TABLE reported_request (request TEXT PRIMARY KEY, observation INTEGER NOT NULL, at_ms INTEGER NOT NULL) WITHOUT ROWID;
      CREATE INDEX reported_request_by_age ON reported_request (at_ms);
      CREATE INDEX reported_request_by_observation ON reported_request (observation);

      -- Scores that have come before their request.
      CREATE TABLE waiting_score (id INTEGER PRIMARY KEY AUTOINCREMENT, request TEXT NOT NULL UNIQUE, body TEXT NOT NULL, at_ms INTEGER NOT NULL);
      CREATE INDEX waiting_score_by_age ON waiting_score (at_ms);

      -- Rules (JSON) that the keys of waiting observations were last renamed by; NULL for none.
      ALTER TABLE state ADD COLUMN aliases TEXT;
    `,
  `
      -- What rounds have charged for the request that may have published it and gave it back all the same, in units of 2^-40 rho. It enters another
      -- round only with what is left of the limit of a request (docs/protocol.md, Privacy cost and ledger), and is out of the way of the others.
      ALTER TABLE observation ADD COLUMN charged_units INTEGER NOT NULL DEFAULT 0;
      DROP INDEX observation_ready;
      CREATE INDEX observation_ready ON observation (key, id, requester) WHERE taken_by IS NULL AND ready = 1 AND charged_units = 0;
      CREATE INDEX observation_charged ON observation (key, charged_units, id, requester) WHERE taken_by IS NULL AND charged_units > 0;
    `,
  `
      -- For priors (docs/priors.md): sums over the router's own requests by key and span of time (its beginning), and what of them is in the sums of a round.
      CREATE TABLE own_requests (
        id INTEGER PRIMARY KEY AUTOINCREMENT, key TEXT NOT NULL, span_ms INTEGER NOT NULL, body TEXT NOT NULL, UNIQUE (key, span_ms)
      );
      CREATE INDEX own_requests_by_age ON own_requests (span_ms);
      CREATE TABLE own_part (id INTEGER PRIMARY KEY AUTOINCREMENT, round_key TEXT NOT NULL UNIQUE, body TEXT NOT NULL, at_ms INTEGER NOT NULL);
    `,
  `
      -- The cluster whose keys catalogue has; NULL in what earlier releases have written: that of the first start since.
      ALTER TABLE state ADD COLUMN catalogue_of TEXT;
    `,
  `
      -- Rules (JSON) that the keys are being renamed by, and the newest observation that has still the names of before.
      ALTER TABLE state ADD COLUMN renaming_by TEXT;
      ALTER TABLE state ADD COLUMN renaming_until INTEGER;
    `,
  `
      -- What a round that was given up has taken may be published: it enters no other one.
      DELETE FROM observation WHERE charged_units > 0;
      DROP INDEX observation_charged;
      DROP INDEX observation_ready;
      ALTER TABLE observation DROP COLUMN charged_units;
      CREATE INDEX observation_ready ON observation (key, id, requester) WHERE taken_by IS NULL AND ready = 1;
    `,
  `
      -- draw: secret random number of the row. The store retains, and a round selects, the rows with the lowest draws.
      DROP INDEX observation_ready;
      DROP INDEX observation_held_back;
      DROP TABLE requester_queue;
      ALTER TABLE state DROP COLUMN requests_per_requester;
      ALTER TABLE observation RENAME COLUMN ready TO draw;
      UPDATE observation SET draw = random() & 0xffffffff;
      CREATE INDEX observation_by_key ON observation (key, id, draw, requester) WHERE taken_by IS NULL;

      -- Requests that have an id but are not in the sample. They share the sequence of observation ids. body: the quality, if scored.
      CREATE TABLE unsampled_request (id INTEGER PRIMARY KEY, key TEXT NOT NULL, received_at_ms INTEGER NOT NULL, body TEXT);

      -- omitted: the number of reports that are not in the sample, since the last round (state) or in the period of a round (claim).
      -- round_limit: the maximum number of requests that the latest round could take from this node.
      ALTER TABLE state ADD COLUMN omitted INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE state ADD COLUMN round_limit INTEGER;
      ALTER TABLE claim ADD COLUMN omitted INTEGER NOT NULL DEFAULT 0;

      -- While unmarked_keys (JSON) is set, the waiting rows of those keys with after_id < id <= until_id belong to the claim.
      ALTER TABLE claim ADD COLUMN after_id INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE claim ADD COLUMN until_id INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE claim ADD COLUMN unmarked_keys TEXT;
    `,
  `
      -- The totals of routing decisions in one hour. id: hours since the Unix epoch.
      CREATE TABLE routing_usage (id INTEGER PRIMARY KEY, body TEXT NOT NULL);
    `,
  `
      -- Submitted vectors. At most one waits (taken_by NULL). body: little-endian float64 in base64.
      CREATE TABLE local_vector (
        id INTEGER PRIMARY KEY AUTOINCREMENT, cluster TEXT NOT NULL, after_round INTEGER NOT NULL, received_at_ms INTEGER NOT NULL, taken_by TEXT, body TEXT NOT NULL
      );
    `,
  `
      -- caller: keyed hash of the caller of a request that has an id, so that a later score counts as that caller's.
      ALTER TABLE observation ADD COLUMN caller TEXT;
      ALTER TABLE unsampled_request ADD COLUMN caller TEXT;
    `,
  `
      -- An observation with a negative draw is a trial request. trial_ticket: the ranking ids that such rows have used up.
      CREATE TABLE trial_ticket (nonce BLOB PRIMARY KEY, ranked_at_ms INTEGER NOT NULL) WITHOUT ROWID;
      CREATE INDEX trial_ticket_by_age ON trial_ticket (ranked_at_ms);

      -- eligible: the requests that were eligible for the trial, in total (state) or in the period of a round (claim).
      -- eligible_settled: the part of the total that published rounds have covered.
      -- trial_closed_at_ms: requests that were ranked until then can no longer enter a round.
      ALTER TABLE state ADD COLUMN eligible INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE state ADD COLUMN eligible_settled INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE state ADD COLUMN trial_closed_at_ms INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE claim ADD COLUMN eligible INTEGER NOT NULL DEFAULT 0;

      -- is_routed: 1 if a report of the request had a ranking id.
      ALTER TABLE unsampled_request ADD COLUMN is_routed INTEGER NOT NULL DEFAULT 0;
    `,
  `
      -- The time up to which requests may have been submitted in precomputed signals with the privacy unit request.
      ALTER TABLE state ADD COLUMN signal_end_ms INTEGER;

      -- example_bound: the L2 norm to which the trainer clipped each example, with the privacy unit example.
      ALTER TABLE local_vector ADD COLUMN example_bound REAL;
    `,
  `
      -- The randomised requests of the savings report. nonce: from the ranking id. body: the weights and the score.
      CREATE TABLE compared_request (
        id INTEGER PRIMARY KEY AUTOINCREMENT, nonce BLOB NOT NULL UNIQUE, observation INTEGER, ranked_at_ms INTEGER NOT NULL, body TEXT NOT NULL
      );
      CREATE INDEX compared_request_by_observation ON compared_request (observation);
      CREATE INDEX compared_request_by_age ON compared_request (ranked_at_ms);
    `,
  `
      -- What the node has learned from bills.
      CREATE TABLE cost_profiles (id INTEGER PRIMARY KEY CHECK (id = 1), body TEXT NOT NULL);
    `,
  `
      -- is_per_request: 1 if the signals were checked for the privacy unit request.
      -- unlisted_in: for the pairs that a round did not list, the hash of that round's catalogue.
      -- since_ms: the start of the retention period, or NULL while the next round can use the row.
      ALTER TABLE local_signal ADD COLUMN is_per_request INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE local_signal ADD COLUMN unlisted_in TEXT;
      ALTER TABLE local_signal ADD COLUMN since_ms INTEGER;
      UPDATE local_signal SET is_per_request = (SELECT signal_end_ms IS NOT NULL FROM state);

      -- The aggregation_round of the latest precomputed signal.
      ALTER TABLE state ADD COLUMN signal_sequence INTEGER;

      -- What happened to precomputed signals. name: a round (cluster/number), or the kind of the record.
      CREATE TABLE signal_record (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, at_ms INTEGER NOT NULL, body TEXT NOT NULL);
    `,
  `
      -- The counts and the spending of background comparisons.
      CREATE TABLE comparison_state (id INTEGER PRIMARY KEY CHECK (id = 1), body TEXT NOT NULL);
    `,
  `
      -- The counts of shared comparisons. Their rows are observations with a draw below -2^32.
      CREATE TABLE shared_comparisons (id INTEGER PRIMARY KEY CHECK (id = 1), body TEXT NOT NULL);

      -- comparison: the observation that replaces the row of a drawn request. Such a request also has is_routed.
      -- comparisons: the verdicts in published rounds (state) or in one round (claim). claimed_until_id: the highest id that any claim has covered.
      ALTER TABLE unsampled_request ADD COLUMN comparison INTEGER;
      ALTER TABLE state ADD COLUMN comparisons INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE state ADD COLUMN claimed_until_id INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE claim ADD COLUMN comparisons INTEGER NOT NULL DEFAULT 0;
    `,
  `
      -- Summaries of published rounds, and the frozen baselines of regressions.
      CREATE TABLE round_summary (cluster TEXT NOT NULL, round INTEGER NOT NULL, body TEXT NOT NULL, PRIMARY KEY (cluster, round));
      CREATE TABLE regression_checkpoint (cluster TEXT PRIMARY KEY, body TEXT NOT NULL);
    `,
  `
      -- Keyed digests of the latest accepted signals: of the Idempotency-Key, the whole body and reward_signals. end_ms: the timestamp.
      CREATE TABLE accepted_signal (
        id INTEGER PRIMARY KEY AUTOINCREMENT, key_digest BLOB, body_digest BLOB NOT NULL, entries_digest BLOB NOT NULL, end_ms INTEGER NOT NULL
      );
      CREATE INDEX accepted_signal_by_key ON accepted_signal (key_digest) WHERE key_digest IS NOT NULL;
      CREATE INDEX accepted_signal_by_body ON accepted_signal (body_digest);

      -- The time up to which the node may have accepted signals that are not in accepted_signal.
      ALTER TABLE state ADD COLUMN signal_horizon_ms INTEGER;
      UPDATE state SET signal_horizon_ms = signal_end_ms;
    `,
  `
      -- created_at_ms: when a release with periods first opened the store. is_older: 1 if it has dated all data since before then.
      -- terms: the policy's terms (JSON), or NULL without periods. claimed_ms, published_ms: the times of the latest such rounds.
      CREATE TABLE period_state (
        id INTEGER PRIMARY KEY CHECK (id = 1), created_at_ms INTEGER, is_older INTEGER NOT NULL, terms TEXT,
        claimed_ms INTEGER NOT NULL DEFAULT 0, published_ms INTEGER NOT NULL DEFAULT 0
      );
      INSERT INTO period_state (id, is_older) SELECT 1, catalogue_of IS NOT NULL AND signal_end_ms IS NULL FROM state;

      -- The requests that expired, and when the latest one did.
      CREATE TABLE expired_count (reason TEXT PRIMARY KEY, requests REAL NOT NULL, at_ms INTEGER NOT NULL) WITHOUT ROWID;

      -- period: what takes effect if a round with a period is published (JSON).
      ALTER TABLE claim ADD COLUMN round_time_ms INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE claim ADD COLUMN period TEXT;
    `,
  `
      -- The pairs that the policy signs (JSON), with or without periods.
      ALTER TABLE period_state ADD COLUMN signed_pairs TEXT;
    `,
  `
      -- The busy pairs of this node's recent contributions, which it compares with the published sums.
      CREATE TABLE contributed_pairs (id INTEGER PRIMARY KEY AUTOINCREMENT, round_key TEXT NOT NULL UNIQUE, body TEXT NOT NULL, at_ms INTEGER NOT NULL);
    `,
  `
      -- served_key: the key with the model behind the gateway's label, or NULL if that equals the key.
      ALTER TABLE observation ADD COLUMN served_key TEXT;
      -- key_is_answer: 1 if the row has a served key, and its own key names the model that answered instead of a label.
      ALTER TABLE observation ADD COLUMN key_is_answer INTEGER NOT NULL DEFAULT 0;
      CREATE INDEX observation_by_served ON observation (key, served_key, key_is_answer)
        WHERE taken_by IS NULL AND served_key IS NOT NULL;
      DROP INDEX IF EXISTS observation_by_requester;
    `,
  `
      -- These tables and indexes are in order of arrival, so that a batch of reports writes few pages.
      -- names: the keyed hashes of a report's names, separated by commas. name-migration.ts moves reported_request here.
      CREATE TABLE request_names (id INTEGER PRIMARY KEY AUTOINCREMENT, observation INTEGER NOT NULL, at_ms INTEGER NOT NULL, names TEXT NOT NULL);
      CREATE INDEX request_names_by_age ON request_names (at_ms);
      CREATE INDEX request_names_by_observation ON request_names (observation);

      DROP INDEX observation_by_key;
      DROP INDEX observation_by_served;
      CREATE INDEX observation_waiting ON observation (id, key, draw, requester, served_key) WHERE taken_by IS NULL;

      -- The numbers of waiting rows that have a served key.
      CREATE TABLE served_count (
        key TEXT NOT NULL, served_key TEXT NOT NULL, key_is_answer INTEGER NOT NULL, waiting INTEGER NOT NULL, PRIMARY KEY (key, served_key, key_is_answer)
      ) WITHOUT ROWID;
      INSERT INTO served_count SELECT key, served_key, key_is_answer, count(*) FROM observation
        WHERE taken_by IS NULL AND served_key IS NOT NULL GROUP BY 1, 2, 3;
      CREATE TRIGGER served_is_added AFTER INSERT ON observation WHEN new.taken_by IS NULL AND new.served_key IS NOT NULL BEGIN
        INSERT INTO served_count VALUES (new.key, new.served_key, new.key_is_answer, 1) ON CONFLICT DO UPDATE SET waiting = waiting + 1;
      END;
      CREATE TRIGGER served_is_deleted AFTER DELETE ON observation WHEN old.taken_by IS NULL AND old.served_key IS NOT NULL BEGIN
        UPDATE served_count SET waiting = waiting - 1 WHERE key = old.key AND served_key = old.served_key AND key_is_answer = old.key_is_answer;
        DELETE FROM served_count WHERE key = old.key AND served_key = old.served_key AND key_is_answer = old.key_is_answer AND waiting = 0;
      END;
      CREATE TRIGGER served_enters AFTER UPDATE OF taken_by, served_key ON observation WHEN new.taken_by IS NULL AND new.served_key IS NOT NULL BEGIN
        INSERT INTO served_count VALUES (new.key, new.served_key, new.key_is_answer, 1) ON CONFLICT DO UPDATE SET waiting = waiting + 1;
      END;
      CREATE TRIGGER served_leaves AFTER UPDATE OF taken_by, served_key ON observation WHEN old.taken_by IS NULL AND old.served_key IS NOT NULL BEGIN
        UPDATE served_count SET waiting = waiting - 1 WHERE key = old.key AND served_key = old.served_key AND key_is_answer = old.key_is_answer;
        DELETE FROM served_count WHERE key = old.key AND served_key = old.served_key AND key_is_answer = old.key_is_answer AND waiting = 0;
      END;

      -- A ranking id authenticates its time, so the time and the nonce identify it just as the nonce alone does.
      -- OR FAIL, and DELETE before DROP, avoid statement journals, which would hold a copy of the table in memory.
      ALTER TABLE trial_ticket RENAME TO old_trial_ticket;
      CREATE TABLE trial_ticket (nonce BLOB NOT NULL, ranked_at_ms INTEGER NOT NULL, PRIMARY KEY (ranked_at_ms, nonce)) WITHOUT ROWID;
      INSERT OR FAIL INTO trial_ticket SELECT nonce, ranked_at_ms FROM old_trial_ticket ORDER BY ranked_at_ms;
      DELETE FROM old_trial_ticket;
      DROP TABLE old_trial_ticket;

      ALTER TABLE compared_request RENAME TO old_compared_request;
      CREATE TABLE compared_request (
        id INTEGER PRIMARY KEY AUTOINCREMENT, nonce BLOB NOT NULL, observation INTEGER, ranked_at_ms INTEGER NOT NULL, body TEXT NOT NULL,
        UNIQUE (ranked_at_ms, nonce)
      );
      UPDATE sqlite_sequence SET name = 'compared_request' WHERE name = 'old_compared_request';
      INSERT OR FAIL INTO compared_request SELECT * FROM old_compared_request;
      DELETE FROM old_compared_request;
      DROP TABLE old_compared_request;
      CREATE INDEX compared_request_by_observation ON compared_request (observation);
    `,
  `
      -- The account of each period. account-table.ts explains the columns.
      CREATE TABLE account_state (restored_ms INTEGER NOT NULL, settled_ms INTEGER NOT NULL, first_period_ms INTEGER, last_arrival_ms INTEGER, was_store_lost INTEGER NOT NULL);
      INSERT INTO account_state SELECT 0, published_ms, iif(published_ms > 0, 0, NULL), NULL, 0 FROM period_state;
      CREATE TABLE account_count (at_ms INTEGER NOT NULL, outcome TEXT NOT NULL, requests INTEGER NOT NULL, PRIMARY KEY (at_ms, outcome)) WITHOUT ROWID;
      CREATE TABLE account_settlement (id INTEGER PRIMARY KEY AUTOINCREMENT, until_ms INTEGER NOT NULL, body TEXT NOT NULL);
      ALTER TABLE claim ADD COLUMN is_accounted INTEGER NOT NULL DEFAULT 0;
    `,
  `
      -- The places of a sample with quotas. place-table.ts explains the columns.
      CREATE TABLE place_list (id INTEGER PRIMARY KEY, claim TEXT, pair TEXT NOT NULL, has_overflowed INTEGER NOT NULL DEFAULT 0);
      CREATE INDEX place_list_by_claim ON place_list (claim, pair);
      CREATE TABLE place (list INTEGER NOT NULL, id INTEGER NOT NULL, draw INTEGER, at_ms INTEGER NOT NULL, PRIMARY KEY (list, id)) WITHOUT ROWID;
      -- has_switched: 1 from a switch of quotas until the store has received the terms that belong to it.
      ALTER TABLE period_state ADD COLUMN places_per_pair INTEGER;
      ALTER TABLE period_state ADD COLUMN has_switched INTEGER NOT NULL DEFAULT 0;

      -- score_names: the number of the first names that a score can use, or NULL for all.
      -- retained_names: those names of the requests beyond maxRememberedRequests whose rows are stored.
      ALTER TABLE request_names ADD COLUMN score_names INTEGER;
      CREATE TABLE retained_names (
        id INTEGER PRIMARY KEY AUTOINCREMENT, observation INTEGER NOT NULL, at_ms INTEGER NOT NULL, names TEXT NOT NULL, score_names INTEGER
      );
      CREATE INDEX retained_names_by_age ON retained_names (at_ms);
      CREATE INDEX retained_names_by_observation ON retained_names (observation);
      ALTER TABLE waiting_score ADD COLUMN has_found_row INTEGER NOT NULL DEFAULT 0;

      -- deleted: the rows that a claim without a period has lost before its outcome.
      ALTER TABLE claim ADD COLUMN deleted INTEGER NOT NULL DEFAULT 0;
    `,
  `
      -- carried: what the round carries, until its outcome is known. carried-totals.ts explains the other columns.
      CREATE TABLE carried_totals (
        id INTEGER PRIMARY KEY AUTOINCREMENT, round_key TEXT NOT NULL UNIQUE, round INTEGER NOT NULL, time_ms INTEGER NOT NULL,
        fields TEXT NOT NULL, is_verified INTEGER NOT NULL DEFAULT 0, carried TEXT, body TEXT NOT NULL
      );
    `,
  `
      -- The calls of exported logs. exported-calls.ts explains the columns.
      CREATE TABLE exported_call (minute INTEGER NOT NULL, hash TEXT NOT NULL, PRIMARY KEY (minute, hash)) WITHOUT ROWID;
      CREATE UNIQUE INDEX exported_call_by_hash ON exported_call (hash);
      CREATE TABLE export_state (horizon_ms INTEGER, first_export_ms INTEGER, gateway_ms INTEGER, key_check TEXT);
      INSERT INTO export_state (gateway_ms) SELECT last_arrival_ms FROM account_state;
    `,
].map((sql, before) => ({ number: before + 1, sql }));
