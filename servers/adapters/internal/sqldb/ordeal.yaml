# The system of `ordeal test postgres`. Package sqldb adds -isolation and the administrative calls.
bin: [postgres, /usr/lib/postgresql/*/bin/postgres] # Debian does not put it in PATH
unprivileged: true
version: $BIN --version
failover: false # nothing promotes a standby
start: /bin/sh -e node.sh $BIN
files:
  # The first start creates the primary's data directory, or copies it from the primary.
  node.sh: |
    server=$$(readlink -f "$$(command -v "$$1")")
    shift
    PATH=$$(dirname "$$server"):$$PATH
    primary="${first host=$HOST port=${port 5432}} user=postgres sslmode=disable connect_timeout=2"
    if [ ! -d data ]; then
      if $IS_FIRST; then
        initdb -D data --username=postgres --auth=trust --no-sync --no-locale --wal-segsize=1
      else
        until pg_isready -q -d "$$primary"; do sleep 0.2; done
        pg_basebackup -D data -d "$$primary" --write-recovery-conf --checkpoint=fast --no-sync
      fi
      sync -f data
    fi
    # A crash during a start can leave an empty lock file, which an operator has to remove.
    [ -s data/postmaster.pid ] || rm -f data/postmaster.pid
    exec "$$server" -D data -c config_file=postgresql.conf -c hba_file=hba.conf "$$@"
  hba.conf: |
    host all all all trust
    host replication all all trust
  # These settings reduce memory use and detect broken connections quickly. The WAL is retained for
  # disconnected standbys. Conflicts are not logged, since the history records them.
  postgresql.conf: |
    listen_addresses = '$HOST'
    port = ${port 5432}
    ${unless $IS_SINGLE synchronous_standby_names = 'ANY 1 (*)'}
    unix_socket_directories = ''
    shared_buffers = 16MB
    dynamic_shared_memory_type = mmap
    wal_keep_size = 1GB
    wal_retrieve_retry_interval = 200ms
    wal_receiver_timeout = 3s
    wal_sender_timeout = 3s
    deadlock_timeout = 50ms
    idle_in_transaction_session_timeout = 3s
    max_connections = 300
    log_min_error_statement = panic
    log_error_verbosity = terse
    restart_after_crash = off
client:
  protocol: sql
  driver: postgres
  address: host=$HOST port=${port 5432} user=postgres dbname=postgres sslmode=disable
  primary: ${first host=$HOST port=${port 5432}} user=postgres dbname=postgres sslmode=disable
  admin: true
