using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>docs/reference/compose.md on Docker, with an image that has no /bin/sh and declares its volume.</summary>
public sealed class ImportedProjectTests
{
    private const string Deploy = "fleetctl deploy --wait 0s --app shop /app 2>&1";
    private const string Inspect = "docker inspect systemd-shop-store --format";

    // Each start appends the image's version to /data/starts. The check passes two seconds later.
    private const string Project = """
        set -e
        coreutil --install /usr/bin; systemctl start docker; coreutil setup --ingress
        install -d -o 1000 -m 700 /image/data /image/run/store; echo shipped >/image/run/settings
        for n in 1 2; do tar -C /image -c . | docker import -c 'USER 1000' -c 'VOLUME /data' -c "ENV N=$n" - store:$n; done
        docker tag store:2 localhost/store; docker tag store:1 store
        fleetctl import /app <<'END'
        { "name": "shop", "services": { "store": {
          "image": "localhost/store", "restart": "always", "read_only": true, "stop_grace_period": "0s",
          "command": ["/busybox", "sh", "-c", "echo $$N >>/data/starts; /busybox sleep 2; echo >/run/store/up; /busybox sleep 9999"],
          "healthcheck": { "test": ["CMD", "/busybox", "cat", "/run/store/up"], "interval": "1s", "retries": 10 },
          "tmpfs": ["/run/store:uid=1000"], "ports": [{ "target": 80, "published": "80" }] } } }
        END
        """;

    [Fact]
    [Lengthy]
    public async Task A_service_keeps_its_data_through_a_kill_a_bad_release_and_a_new_image()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync(Project);
        await host.UntilAsync("fleetctl deploy --dry-run --app shop /app 2>&1 | grep 'PublishPort=80 collides with the ingress'");

        await host.ShellAsync($"{Edit("s/^PublishPort=.*/Notify=healthy/")} && {Deploy}");
        Assert.Contains("max-size:10m", await host.ShellAsync(Inspect + " {{.HostConfig.LogConfig}}"), StringComparison.Ordinal);
        Assert.Equal("shipped\n", await host.ShellAsync("fleetctl exec shop-store /busybox cat /run/settings"));
        await host.ShellAsync("fleetctl exec --user 0 shop-store /busybox touch /new 2>&1 | grep Read-only");

        await host.ShellAsync("docker kill systemd-shop-store");
        await host.UntilAsync("fleetctl exec shop-store /busybox cat /data/starts | xargs | grep -x '1 1'");
        Assert.Equal("healthy\n", await host.ShellAsync($"systemctl restart shop-store && {Inspect}" + " {{.State.Health.Status}}"));

        string failure = await host.ShellAsync($"{Edit("/^Notify=/d; /^HealthCmd=/s/up/absent/")} && ! {Deploy}");
        Assert.Matches("HealthCmd= has ended with 1: .*/run/store/absent", failure);

        await host.ShellAsync($"{Edit("s/absent/up/; /^Tmpfs=/d; s/.*--read-only.*/ReadOnly=true/")}");
        await host.ShellAsync($"docker tag store:2 store && {Deploy}");
        Assert.Matches(@"^(1\n){4,}2\n$", await host.ShellAsync("fleetctl exec shop-store /busybox cat /data/starts"));

        string kept = (await host.ShellAsync("docker volume ls -q")).Trim();
        string told = await host.ShellAsync($"{Edit("s/=keep/=discard/")} && {Deploy}");
        Assert.Contains($"leaves the volume {kept} on", told, StringComparison.Ordinal);
        await host.ShellAsync("fleetctl destroy --force --app shop");
        await host.UntilAsync($"test \"$(docker volume ls -q; docker ps -aq; docker images | grep with-check)\" = {kept}");
    }

    private static string Edit(string script) => $"sed -i '{script}' /app/store.container";
}
