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
              # Files older than a week are deleted only after a backup has succeeded.
              command:
                - sh
                - -ec
                - |
                  secagg backup --postgres "coordinator-$(date -u +%Y%m%dT%H%M%SZ).backup"
                  find . -maxdepth 1 -name 'coordinator-*.backup*' -mtime +6 -print -delete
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
