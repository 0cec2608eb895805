using System.Diagnostics;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

/// <summary>Compares the arguments for Podman with those of Debian 13's Quadlet.</summary>
public sealed class QuadletComparisonTests : IDisposable
{
    private const string AllKeys = """
        AddCapability=cap_chown cap_kill
        AddDevice=/dev/null:/dev/a -/dev/zero -/dev/absent
        AddHost=one:192.0.2.1
        ContainerName=own-%i
        DNS=192.0.2.2
        DNSOption=ndots:1
        DNSSearch=example.com
        DropCapability=all
        Entrypoint=["a b", "c"]
        Environment=GONE=1
        Environment=
        Environment=A=1 "B=two words" C='x "y"' \
          A=%H D=100%% E=$$F G=${OUTER}
        EnvironmentFile=/etc/one /etc/two
        Exec=earlier
        Exec=sh -c "echo \"a\";\tb" $OUTER
        ExposeHostPort=50-59
        GIDMap=0:1000:1
        Group=20
        GroupAdd=audio
        HealthCmd=test -e '/a b' || exit 1
        HealthInterval=5s
        HealthRetries=2
        HealthStartPeriod=1m
        HealthTimeout=3s
        HostName="quoted"
        Label=a=b "rule=Host(`a`) && b"
        LogDriver=k8s-file
        LogOpt=max-size=1m tag=a
        Network=one
        Network=two:alias=b
        NetworkAlias=c
        NoNewPrivileges=yes
        Notify=true
        PidsLimit=10
        PodmanArgs=--cpus 2 --privileged
        PublishPort=[::1]:53:53/udp
        PublishPort=80
        ReadOnly=true
        RunInit=on
        SeccompProfile=/etc/profile.json
        SecurityLabelDisable=1
        ShmSize=1g
        StopSignal=SIGINT
        StopTimeout=5
        Sysctl=net.a=1 net.b=2
        Timezone=local
        Tmpfs=/a:size=1m
        UIDMap=0:1000:1 1:2000:9
        Ulimit=nofile=1:2
        User=10
        UserNS=auto
        Volume=/srv/a b:/b:ro,Z
        Volume=data-%i:/data
        WorkingDir=/a b
        [Service]
        Environment=OUTER=value
        """;

    // The ways in which each runs and follows the container.
    private static readonly string[] _ownFlags =
        ["--cidfile", "--replace", "--rm", "-d", "--sdnotify=conmon", "--pull", "--log-driver=none", "--label=fleet-machine=m1"];

    private readonly string _directory = Directory.CreateTempSubdirectory("quadlet-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // fleet carries out three of these itself, and Memory= is newer than this Quadlet.
    [Fact]
    public void The_comparison_has_every_other_key() => Assert.Equal(
        ["AutoUpdate", "Memory", "Pull", "Secret"],
        ContainerKeys.Rows.Select(key => key.Name).Except(Stored(AllKeys).Options.Select(option => option.Name)));

    [Theory]
    [SystemTest]
    [InlineData(AllKeys)]
    [InlineData("Notify=healthy\nUser=a\nNoNewPrivileges=false")]
    [InlineData("Notify=true\n[Service]\nType=oneshot")]
    public async Task Quadlet_gives_the_same_arguments(string lines)
    {
        var cancel = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync($"{_directory}/web@.container", $"[Container]\nImage=localhost/web\n{lines}\n", cancel);
        using var quadlet = Process.Start(new ProcessStartInfo(PeerFiles.Cached("podman-5/usr/libexec/podman/quadlet"), "-dryrun")
        {
            Environment = { ["QUADLET_UNIT_DIRS"] = _directory },
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        string generated = await quadlet.StandardOutput.ReadToEndAsync(cancel);

        Assert.Equal(Normalise(ArgumentsOf(generated)), Normalise(ArgumentsOf(Load(Stored(lines), ContainerEngine.Podman))));
    }

    /// <summary>Returns the sorted flags as NAME=VALUE, and then the command.</summary>
    private static string Normalise(string[] words)
    {
        int image = Array.FindIndex(words, word => word.StartsWith("localhost/", StringComparison.Ordinal));
        var flags = string.Concat(words[1..image].Select(word => word == "-v" ? "--volume" : word)
            .Select(word => word.StartsWith('-') ? $"\n{word}" : $"={word}")).Split('\n');
        var compared = flags.Where(flag => !_ownFlags.Contains(flag) && !_ownFlags.Contains(flag.Split('=')[0]));
        return string.Join('\n', compared.Order(StringComparer.Ordinal).Concat(words[(image + 1)..]));
    }
}
