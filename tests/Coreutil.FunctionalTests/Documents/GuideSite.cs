using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Hosts with the packages that the guides ask for. Host 8 stands in for the internet: S3, Docker Hub and a chat.</summary>
internal static class GuideSite
{
    private const string ServeImagesAndChat = """
        set -e -o pipefail
        printf '%s\n' 'version: 0.1' 'http: { addr: ":5000" }' \
          'storage: { filesystem: { rootdirectory: /var/lib/docker-registry } }' >/etc/docker/registry/config.yml
        echo 'server { listen 8080; return 200; }' >/etc/nginx/conf.d/chat.conf
        systemctl restart docker-registry nginx docker
        hub=127.0.0.1:5000/library
        /pack-image nginx | docker import -c 'CMD ["nginx", "-g", "daemon off;"]' - $hub/nginx:1.28-alpine
        /pack-image postgres | docker import -c 'USER postgres' -c 'VOLUME /var/lib/postgresql' -c 'CMD ["sh", "/start"]' - $hub/postgres:18
        docker push $hub/nginx:1.28-alpine
        docker push $hub/postgres:18
        systemctl stop docker.socket docker containerd
        """;

    /// <summary>Only the first host gets a CA, but no host may call Let's Encrypt.</summary>
    public const string UseStandIns = """
        set -e
        mkdir -p /etc/docker
        echo '{ "insecure-registries": ["http://10.0.0.8:5000"], "registry-mirrors": ["http://10.0.0.8:5000"] }' >/etc/docker/daemon.json
        systemctl enable --now docker
        printf '%s=http://10.0.0.8:8080/\n' ALERT_URL HEARTBEAT_URL >/root/pager.env
        echo FLEET_ACME_URL=https://127.0.0.1:14000/dir >>/etc/default/fleet
        """;

    public static async Task StartInternetAsync(HostNetwork network)
    {
        string packer = $"{Published.Root}/tests/Coreutil.FunctionalTests/Documents/pack-image:/pack-image";
        var host = await BackupSite.StartStoreAsync(network, packer);
        (await host.RunAsync(ServeImagesAndChat, TimeSpan.FromMinutes(6))).Of(ServeImagesAndChat);
    }

    public static async Task<NspawnHost> BootAsync(HostNetwork network, int number, string? name = null)
    {
        string[] binds =
        [
            $"{await Published.Release}:/root/release",
            $"{PeerFiles.Cached("compose/bin/docker-compose")}:/usr/libexec/docker/cli-plugins/docker-compose",
            BackupSite.ResticOf(number),
            Pebble.Bind,
        ];
        var host = await network.BootAsync(number, name, binds);
        await host.ShellAsync($"{UseStandIns}\n{BackupSite.WriteLogins}");
        return host;
    }

    /// <summary>Boots a host whose user ann has fleetctl and Docker, logs in to the servers as root, and knows their keys.</summary>
    public static async Task<NspawnHost> BootLaptopAsync(HostNetwork network, params NspawnHost[] servers)
    {
        var laptop = await BootAsync(network, 7, "laptop");
        string key = await laptop.ShellAsync("""
            set -e
            tar -xzf /root/release/*-x64.tar.gz --strip-components 2 -C /usr/bin usr/bin/coreutil; ln -s coreutil /usr/bin/fleetctl
            for n in 1 2 3; do echo 10.0.0.$n n$n; done >>/etc/hosts
            useradd -m -G docker ann; cd ~ann; mkdir -p .ssh .fleetctl out/release; cp /root/*.env .; touch .fleetctl/known_hosts
            cp /root/release/{install.sh,*.tar.gz*} out/release
            ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; chown -R ann .; cat .ssh/*.pub
            """);
        await Task.WhenAll(servers.Select(server => server.ShellAsync(
            $"cd /root; mkdir -p .ssh; echo '{key}' | tee id_ed25519.pub >.ssh/authorized_keys; systemctl enable --now ssh")));
        await laptop.ShellAsync($"ssh-keyscan n{{1..{servers.Length}}} >~ann/.fleetctl/known_hosts");
        return laptop;
    }
}
