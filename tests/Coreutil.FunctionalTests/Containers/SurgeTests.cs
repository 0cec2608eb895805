using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>docs/reference/surge.md with Docker, systemd and the ingress.</summary>
public sealed class SurgeTests
{
    // The page lies in the volume, and only the first version writes it. The bad version serves an empty directory.
    private const string Files = """
        set -e
        coreutil --install /usr/bin; systemctl start docker; coreutil setup --ingress
        mkdir /app /box; cp /image/busybox /box/
        cat >/box/start <<'END'
        echo "this is $VERSION"; echo $VERSION >>/data/starts
        case $VERSION in first) echo upload >/data/page;; bad) exec /busybox httpd -f -h /etc;; esac
        exec /busybox httpd -f -h /data
        END
        for version in first good bad; do tar -C /box -c . | docker import -c "ENV VERSION=$version" - localhost/blog:$version; done
        printf '%s\n' [Container] Image=localhost/blog:@TAG@ Volume=uploads:/data StopTimeout=0 'Exec=/busybox sh /start' \
          [X-Fleet] Port=80 Check=/page Route=http://blog.test Surge=true DeployTimeoutSec=40 >/app/web.container
        """;

    private const string Deploy = "fleetctl deploy --app blog /app --set TAG";
    private const string Visit = "curl -sS --max-time 10 --noproxy '*' -H 'Host: blog.test' http://10.0.0.1/page";

    private const string StartVisitor = $"""
        cat >/root/visit <<'END'
        until [ -e /root/enough ]; do
          {Visit}'?[1-20]' --rate 20/s -H 'Connection: close' >>/root/answers 2>&1 || echo lost >>/root/answers
        done
        END
        systemd-run --unit visitor /bin/sh /root/visit
        """;

    [Fact]
    public async Task A_good_and_a_bad_release_of_one_container_with_a_volume_lose_no_request()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync(Files);
        await host.ShellAsync($"{Deploy}=first");
        await host.UntilAsync($"{Visit} | grep -x upload");
        await host.ShellAsync(StartVisitor);

        await host.ShellAsync($"{Deploy}=good");
        string failure = await host.ShellAsync($"! {Deploy}=bad 2>&1");
        await host.UntilAsync("touch /root/enough; ! systemctl is-active visitor");

        Assert.Matches(@"\A *[0-9]{3,} upload\n\z", await host.ShellAsync("sort /root/answers | uniq -c"));
        Assert.Matches(@"(?s)Not healthy yet: the extra instance .*404.*\(after 40s\).*this is bad", failure);
        Assert.Equal("first\ngood\ngood\nbad\n", await host.ShellAsync("docker exec systemd-blog-web /busybox cat /data/starts"));
        Assert.Equal("systemd-blog-web\nblog-uploads\n", await host.ShellAsync("docker ps -a --format '{{.Names}}'; docker volume ls -q"));
    }
}
