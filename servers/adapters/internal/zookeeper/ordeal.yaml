# The system of `ordeal test zookeeper`. Package zookeeper finds the jar files and sets CLASSPATH.
# The flags reduce startup time and memory use. By default, each log preallocates 64 MB.
start: >
  java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dzookeeper.preAllocSize=4096
  org.apache.zookeeper.server.quorum.QuorumPeerMain $DIR/zoo.cfg
files:
  data/myid: $ID
  # A server announces its listen address for elections, so those connections bypass any proxies.
  zoo.cfg: |
    dataDir=$DIR/data
    tickTime=500
    initLimit=20
    syncLimit=4
    maxClientCnxns=0
    admin.enableServer=false
    4lw.commands.whitelist=srvr
    clientPortAddress=$HOST
    clientPort=${port 2181}
    ${unless $IS_SINGLE server.$ID=$HOST:2888:${port 3888}}
    ${others server.$ID=$ADDR:2888:${port 3888}
    }
  # These files send the server's log to stdout, for either logging library.
  log4j.properties: |
    log4j.rootLogger=INFO, OUT
    log4j.appender.OUT=org.apache.log4j.ConsoleAppender
    log4j.appender.OUT.layout=org.apache.log4j.PatternLayout
    log4j.appender.OUT.layout.ConversionPattern=%d{ISO8601} %-5p %m%n
  logback.xml: |
    <configuration>
      <appender name="OUT" class="ch.qos.logback.core.ConsoleAppender">
        <encoder><pattern>%d{ISO8601} %-5p %m%n</pattern></encoder>
      </appender>
      <root level="INFO"><appender-ref ref="OUT"/></root>
    </configuration>
client: {protocol: zookeeper, port: 2181, admin: true}
