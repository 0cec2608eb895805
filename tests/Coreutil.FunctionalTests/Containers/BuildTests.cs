using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>docs/reference/builds.md, with each real engine.</summary>
public sealed class BuildTests
{
    private const string Deploy = "fleetctl deploy --wait 0s --app Shop --set 'TEXT=50% off, $5' /project/units";
    private const string Show = "fleetctl exec Shop-web /busybox cat /text /app/version";

    private const string Project = """
        coreutil --install /usr/bin; coreutil setup
        mkdir -p /project/units/fleet-secrets; cd /project; cp /image/busybox .; echo 1 >version; echo hush >units/fleet-secrets/db.env
        printf '%s\n' 'FROM scratch AS web' 'COPY busybox /' 'SHELL ["/busybox", "sh", "-c"]' 'ARG TEXT' 'RUN echo "$TEXT" >/text' \
          'COPY . /app' 'RUN test -s /app/version' 'FROM scratch' >Dockerfile
        cd units
        printf '%s\n' [Build] ImageTag=localhost/@APP@ SetWorkingDirectory=.. Target=web BuildArg=TEXT=@TEXT@ \
          "PodmanArgs=--network=host $FLAGS" >web.build
        printf '%s\n' [Container] Image=web.build 'Exec=/busybox sleep 9999' StopTimeout=0 >web.container
        printf '%s\n' [Container] Image=web.build 'Exec=/busybox cat /app/version' [X-Fleet] Once=true >migrate.container
        """;

    [Theory]
    [InlineData("Docker")]
    [InlineData("Podman")]
    [Repetitions]
    public async Task A_deployment_builds_once_and_a_failed_build_changes_nothing(string engine)
    {
        Repetition.LeaveToLongRun(when: engine == "Podman");
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        string setup = engine == "Docker" ? EngineSetup.Docker : $"{EngineSetup.Podman}\nrm /usr/bin/docker; FLAGS=--isolation=chroot";
        await host.ShellAsync($"{setup}\n{Project}");

        await host.FailsAsync(Deploy, "end /project/.dockerignore with the line **/fleet-secrets");
        string first = await host.ShellAsync($"echo '**/fleet-secrets' >/project/.dockerignore; {Deploy} 2>&1");
        Assert.Single(Regex.Matches(first, $"Building .*web.build with {engine}"));
        Assert.Equal("50% off, $5\n1\n", await host.ShellAsync(Show));
        await host.ShellAsync($"{Deploy} | grep 'Nothing to do'");

        await host.ShellAsync(": >/project/version");
        await host.FailsAsync(Deploy, "test -s /app/version");
        await host.ShellAsync($"{Deploy} --no-build | grep 'Nothing to do'");

        await host.ShellAsync($"echo 2 >/project/version; {Deploy} && {Show} | grep -x 2");
        await host.ShellAsync($"rm /project/Dockerfile; fleetctl rollback --wait 0s --app Shop && {Show} | grep -x 1");
        await host.ShellAsync($"! {engine.ToLowerInvariant()} images | grep fleet-build");

        // journalctl takes both of these in place of a number of lines.
        await host.ShellAsync("fleetctl logs --tail all Shop-migrate | grep ': 1$' && fleetctl logs --until 0s Shop-migrate | grep ': 1$'");
        Assert.Empty(await host.ShellAsync("fleetctl logs --until 1h Shop-migrate"));
    }
}
