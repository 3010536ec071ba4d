# Backs up the coordinator's database every day. See docs/reference/deploy.md, "Back up the coordinator".
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: secagg-backups }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 50Gi } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: secagg-backup }
spec:
  schedule: '17 3 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job that hangs must fail, or it would prevent all later backups.
      activeDeadlineSeconds: 21600
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: secagg
              image: BACKUP_IMAGE
              workingDir: /backups
              # After a backup has succeeded, the job deletes the same database's files that are older than a week.
              # A file's name ends with a digest of the identity in it, which differs if the database was replaced.
              command:
                - sh
                - -ec
                - |
                  name="coordinator-$(date -u +%Y%m%dT%H%M%SZ)"
                  secagg backup --postgres "$name.backup"
                  rows=$(pg_restore --data-only --table=snapshots --file=- "$name.backup")
                  id=$(printf '%s\n' "$rows" | grep '^identity' | md5sum | cut -c1-8)
                  mv "$name.backup" "$name-$id.backup"
                  find . -maxdepth 1 \( -name "coordinator-*-$id.backup" -o -name 'coordinator-*.new' \) -mtime +6 -print -delete
              env:
                - { name: DATABASE_URL, valueFrom: { secretKeyRef: { name: secagg-database, key: url } } }
              securityContext:
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: tmp, mountPath: /tmp }
          volumes:
            - { name: backups, persistentVolumeClaim: { claimName: secagg-backups } }
            - { name: tmp, emptyDir: {} }
