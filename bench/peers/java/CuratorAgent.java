// SPDX-License-Identifier: MIT
//
// Apache Curator's InterProcessMutex. The URL is "zookeeper://host:port/folder".

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

public class CuratorAgent implements Agent.Library {
    private CuratorFramework client;

    @Override
    public String open(String url) throws Exception {
        String hosts = url.substring("zookeeper://".length());
        client = CuratorFrameworkFactory.newClient(hosts, new ExponentialBackoffRetry(10, 20));
        client.start();
        client.blockUntilConnected();
        String version = CuratorFramework.class.getPackage().getImplementationVersion();
        return version == null ? "5.4.0" : version;
    }

    @Override
    public Agent.Owner owner(String name) {
        InterProcessMutex mutex = new InterProcessMutex(client, "/" + name);
        return new Agent.Owner() {
            @Override
            public void acquire() throws Exception {
                mutex.acquire();
            }

            @Override
            public void release() throws Exception {
                mutex.release();
            }
        };
    }

    public static void main(String[] args) throws Exception {
        Agent.run(new CuratorAgent());
    }
}
