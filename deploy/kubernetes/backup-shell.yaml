# An idle pod in which you list, copy and restore backups. See docs/reference/deploy.md, "Access the backups".
apiVersion: v1
kind: Pod
metadata: { name: secagg-backup-shell }
spec:
  terminationGracePeriodSeconds: 1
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
      command: [sleep, infinity]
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
