using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Inspection;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>
/// docs/guides/remote.md, with the client for macOS built for Linux. The cluster has private ports, a member and a worker. The laptop is
/// a third host, and has only ssh to the member.
/// </summary>
public sealed class LaptopTests
{
    // Nothing listens on the first port, and the test stops the sshd of the second one.
    private const string Profile = "export HOME=/root FLEETCTL_TUNNEL=deploy@10.0.0.1:2221,10.0.0.1:2222,10.0.0.1; cd /root/shop";

    // As with Docker Desktop, only a context knows the socket.
    private const string Laptop = $$"""
        {{EngineSetup.Docker}}
        export HOME=/root; cd; mkdir -p .ssh .fleetctl .docker/run shop/site /run/desktop
        mv /run/docker.sock /run/desktop; ln -s /run/desktop/docker.sock .docker/run
        docker context create desktop-linux --docker host=unix:///root/.docker/run/docker.sock; docker context use desktop-linux
        ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
        echo 'from the image' >/image/index.html; tar -C /image -c . | docker import - box
        cd shop; echo 'from the upload' >site/index.html; cp /bin/bash site/large
        printf '%s\n' [Container] Image=localhost/box 'Exec=/busybox httpd -f -p 7001' StopTimeout=0 \
          [X-Fleet] Port=7001 MachineMetadata=role=member >db.container
        printf '%s\n' [Service] 'ExecStart=/image/busybox httpd -f -vv -p 7000 -h ${FETCH_DIRECTORY}' \
          [X-Fleet] Port=7000 Fetch=./site Credential=token MachineMetadata=role=worker >web.service
        printf '%s\n' [Service] Type=oneshot 'ExecStart=/bin/sh -c "echo ran >>/run/migrations"' \
          [X-Fleet] Once=true Fetch=./site MachineMetadata=role=worker >migrate.service
        """;

    private const string Member = $"""
        {EngineSetup.Docker}
        coreutil --install /usr/bin
        groupadd -f ops; useradd -p '*' -m -G ops deploy; mkdir ~deploy/.ssh
        coreutil setup --group ops --metadata role=member
        ssh-keygen -A; systemctl start ssh
        systemd-run -u second-sshd /usr/sbin/sshd -D -p 2222 -o UsePAM=no
        """;

    [Fact]
    public async Task The_client_deploys_inspects_and_forwards_through_ssh()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var (member, worker, host) = await BootAsync(network);
        var laptop = new InspectionChecks(script => host.RunAsync($"{Profile}\n{script}", TimeSpan.FromMinutes(2)));

        string first = await laptop.ShellAsync("printf hush | fleetctl secret set token && fleetctl deploy --wait 0s *.* 2>&1");
        Assert.Matches(@"(?s)skipping deploy@10.0.0.1:2221: .*Uploaded ./site.*Uploaded localhost/box", first);
        Assert.Equal("hush", await laptop.ShellAsync("fleetctl exec web sh -c 'cat $CREDENTIALS_DIRECTORY/token'"));

        // A colleague on Linux deploys another checkout.
        string before = await ReadRunsAsync();
        await laptop.ShellAsync("cp -r . ../other; cd ../other; coreutil fleetctl --tunnel deploy@10.0.0.1 deploy --wait 0s *.*");
        Assert.Equal(before, await ReadRunsAsync());

        await CheckForwardAsync(laptop, member);
        var direct = new InspectionChecks(script => host.RunAsync($"{Profile}; FLEETCTL_TUNNEL=deploy@10.0.0.1\n{script}"));
        await direct.CheckStreamsAsync("web");
        Assert.Equal("y\n141\n", await direct.ShellAsync("fleetctl exec web yes | head -n 1; echo $PIPESTATUS"));
        await CheckSharedLoginAsync(laptop);

        async Task<string> ReadRunsAsync() =>
            await worker.ShellAsync("systemctl show -p MainPID web && cat /run/migrations") + await member.ShellAsync("docker ps -q");
    }

    private static async Task<(NspawnHost Member, NspawnHost Worker, NspawnHost Laptop)> BootAsync(HostNetwork network)
    {
        string[] binds = EngineSetup.FindBinds();
        var hosts = await Task.WhenAll(
            network.BootAsync(1, binds: binds),
            network.BootAsync(2, binds: binds),
            network.BootAsync(3, binds: [.. binds, $"{Published.Client()}:/usr/bin/fleetctl"]));
        var (member, worker, laptop) = (hosts[0], hosts[1], hosts[2]);
        await Task.WhenAll(member.ShellAsync(Member), laptop.ShellAsync(Laptop));
        string join = (await SetupTests.InviteAsync(member, 1, "--worker"))[0];
        await worker.ShellAsync($"coreutil --install /usr/bin; {join} --metadata role=worker");
        await member.ShellAsync($"echo '{await laptop.ShellAsync("cat /root/.ssh/*.pub")}' >~deploy/.ssh/authorized_keys");
        await laptop.UntilAsync("{ ssh-keyscan 10.0.0.1 && ssh-keyscan -p 2222 10.0.0.1; } >/root/.fleetctl/known_hosts");
        return (member, worker, laptop);
    }

    /// <summary>The first command starts the master of ssh, and the second one finds it. Neither leaves a port to etcd there.</summary>
    private static async Task CheckSharedLoginAsync(InspectionChecks laptop)
    {
        const string List = "fleetctl --driver=etcd list-machines | grep role=worker";
        await laptop.ShellAsync(@"printf '%s\n' 'ControlMaster auto' 'ControlPath ~/.ssh/%C' 'ControlPersist 5m' >~/.ssh/config");
        await laptop.ShellAsync($"{List} && {List} && ssh -O check deploy@10.0.0.1");
        Assert.DoesNotContain("\"ssh\"", await laptop.ShellAsync("ss -ltnp"), StringComparison.Ordinal);
    }

    private static async Task CheckForwardAsync(InspectionChecks laptop, NspawnHost member)
    {
        await laptop.ShellAsync("""
            fleetctl forward web 8000 >~/web 2>&1 & echo $! >~/pids
            fleetctl forward db >~/db 2>&1 & echo $! >>~/pids
            fleetctl dashboard >~/page 2>&1 & echo $! >>~/pids
            fleetctl logs -f web >~/log 2>&1 & echo $! >>~/pids
            curl -s --connect-timeout 1 10.0.0.2:7000; test $? = 28
            """);
        await laptop.UntilAsync("cat ~/web ~/db; grep Forwarding ~/web && grep Forwarding ~/db");
        Assert.Equal("from the image\n", await laptop.ShellAsync("curl -sS $(awk '/^Forwarding/ { print $2 }' ~/db)"));
        await laptop.ShellAsync("curl -sS 127.0.0.1:8000/large | cmp - site/large");
        await laptop.UntilAsync("grep url:/large ~/log");
        await laptop.ShellAsync("fleetctl forward db 8000 2>&1 | grep 'cannot listen on 127.0.0.1:8000'");
        await laptop.UntilAsync("cat ~/page; grep ^http ~/page");
        await laptop.ShellAsync("""
            page=$(curl -sS -c ~/cookies -w '%{redirect_url}' $(grep ^http ~/page))
            curl -fsS -b ~/cookies ${page}x-page.js | grep followCluster &&
            curl -fsS -b ~/cookies ${page}fleet/v1/units/web.service | grep launched
            """);
        await member.UntilAsync("fleetctl history --changes | grep deploy@ | grep forward | grep -c web.service | grep -x 1");

        await member.ShellAsync("systemctl stop second-sshd");
        Assert.Equal("from the upload\n", await laptop.ShellAsync("curl -sS 127.0.0.1:8000/index.html"));
        await laptop.UntilAsync("grep url:/index.html ~/log");

        await laptop.ShellAsync("kill $(cat ~/pids)");
        await laptop.UntilAsync("! pgrep -x 'ssh|fleetctl'");
    }
}
