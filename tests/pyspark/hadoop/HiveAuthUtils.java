package org.apache.hadoop.hive.common.auth;

import java.net.InetSocketAddress;
import org.apache.hadoop.hive.conf.HiveConf;
import org.apache.hadoop.hive.metastore.txn.TxnDbUtil;
import org.apache.thrift.transport.TServerSocket;

/** Shadows Hive's class of this name: Metastore 2.3 listens on every address, and has no setting for it. */
public class HiveAuthUtils {
    public static TServerSocket getServerSocket(String host, int port) throws Exception {
        // Locks need the transaction tables, which DataNucleus does not create.
        TxnDbUtil.prepDb(new HiveConf());
        return new TServerSocket(new InetSocketAddress("127.0.0.1", port));
    }
}
