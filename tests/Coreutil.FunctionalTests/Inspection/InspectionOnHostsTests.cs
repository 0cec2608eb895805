using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Inspection;

/// <summary>fleetctl exec, top and logs --since on a worker with systemd and Docker, through a member.</summary>
public sealed class InspectionOnHostsTests
{
    private const string Units = $$"""
        set -e
        printf 'hush "$x"\n\\' | fleetctl secret set token
        mkdir /units; cd /units
        cat >web.service <<'UNIT'
        {{InspectionChecks.RetitledService}}
        DynamicUser=yes
        StateDirectory=web
        PrivateNetwork=yes
        [X-Fleet]
        CredentialEnvironment=TOKEN=token
        UNIT
        service() { printf '[Service]\nExecStart=%s\n' "$2" >$1.service; }
        service busy "/bin/sh -c '{{InspectionChecks.Load}}'"
        service box "/usr/bin/docker run --rm --network none --name box -e PLACE=inside box sh -c '{{InspectionChecks.Load}}'"
        service nameless '/usr/bin/docker run --rm --network none box sleep 1000'
        fleetctl drain n1; fleetctl start *.service
        """;

    private const string AllowSsh = "ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 && cp /root/.ssh/{*.pub,authorized_keys}";

    [Fact]
    public async Task A_member_looks_into_the_services_and_containers_of_a_worker()
    {
        await using var network = await HostNetwork.StartAsync();
        var (member, worker) = await DockerWorker.StartAsync(network);
        await member.ShellAsync(AllowSsh);
        await member.ShellAsync(Units);
        const string Tunnel = "export FLEETCTL_TUNNEL=root@10.0.0.1 FLEETCTL_STRICT_HOST_KEY_CHECKING=false";
        var checks = new InspectionChecks(script => member.RunAsync($"{Tunnel}\n{script}", TimeSpan.FromMinutes(2)));

        await checks.CheckStreamsAsync("web");
        await checks.CheckSurroundingsAsync("web");
        await CheckSandboxAsync(member, worker);
        await checks.CheckLoadAsync("busy");

        await checks.CheckStreamsAsync("box");
        Assert.Equal("inside\n", await member.ShellAsync("fleetctl exec box sh -c 'echo $PLACE'"));
        await checks.CheckLoadAsync("box");
        await member.ShellAsync("fleetctl exec nameless true 2>&1 | grep -e --name && fleetctl top nameless 2>&1 | grep -e --name");

        await worker.ShellAsync("fleetctl top busy && fleetctl exec web true 2>&1 | grep 'run the command on a member'");
        await member.ShellAsync("fleetctl unload busy && fleetctl undrain n1");

        // A unit goes back to a machine that still reports it.
        await member.UntilAsync("! fleetctl list-units | grep busy");
        await member.ShellAsync("fleetctl start busy");
        await checks.UntilAsync("fleetctl logs --since 1h busy | tee /dev/stderr | grep Started | cut -c14 | tr -d '\\n' | grep -x 21");
    }

    private static async Task CheckSandboxAsync(NspawnHost member, NspawnHost worker)
    {
        const string Identity =
            "grep -E '^(Uid|Gid|Groups|Cap...|NoNewPrivs|Umask):' status; grep -o 'system.slice/web.*' cgroup; readlink ns/mnt ns/net";
        string main = await worker.ShellAsync($"cd /proc/$(systemctl show --value -p MainPID web); {Identity}");
        Assert.Equal(main, await member.ShellAsync($"fleetctl exec web sh -c \"cd /proc/self; {Identity}\""));

        await member.ShellAsync("fleetctl exec web sh -c 'printf %s \"$TOKEN\" >$STATE_DIRECTORY/seen'");
        Assert.Equal("hush \"$x\"\n\\", await worker.ShellAsync("cat /var/lib/web/seen"));
        Assert.DoesNotContain("hush", await worker.ShellAsync("journalctl"), StringComparison.Ordinal);
        Assert.DoesNotContain("hush", await member.ShellAsync("fleetctl exec web ps -eww -o args"), StringComparison.Ordinal);
        await member.UntilAsync("fleetctl history --changes | grep -E 'exec\\s+web.service'");
    }
}
