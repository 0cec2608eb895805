using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/container-files.md, "Settings".
public sealed class ContainerKeysTests
{
    [Theory]
    [InlineData("Image=", "Image= is missing")]
    [InlineData("Image=web.build", "a file of Quadlet")]
    [InlineData("Image=web:%i", "a variable or a specifier")]
    [InlineData("Pull=nevre", "is not always")]
    [InlineData("Notify=ready", "is not true, false or healthy")]
    [InlineData("HealthInterval=30", "is not a time")]
    [InlineData("StopTimeout=1min", "is not a number")]
    [InlineData("PublishPort=http:80", "INNER_PORT")]
    [InlineData("SeccompProfile=profile.json", "neither unconfined nor")]
    [InlineData("ContainerName=-web", "has the name")]
    [InlineData("Group=staff", "needs User=")]
    [InlineData("Network=bridge\nNetworkAlias=db", "needs Network=")]
    [InlineData("Network=container:db", "joins another container")]
    [InlineData("Network=db.container", "joins another container")]
    [InlineData("Network=none\n[X-Fleet]\nPort=80", "cannot work with Network=none")]
    [InlineData("Volume=data", "absolute target")]
    [InlineData("Volume=data:files", "absolute target")]
    [InlineData("Volume=${FETCH_DIRECTORY}/a:/a", "would write to shipped files")]
    [InlineData("Mount=type=tmpfs", "write Volume=")]
    [InlineData("Restart=always", "move it to [Service]")]
    [InlineData("CgroupsMode=split", "into PodmanArgs=")]
    [InlineData("PodmanArgs=--name=a", "write ContainerName=")]
    [InlineData("PodmanArgs=--net host", "write Network=")]
    [InlineData("PodmanArgs=--secret a", "write Secret=")]
    [InlineData("PodmanArgs=--pull=always", "write Pull=")]
    [InlineData("PodmanArgs=--restart=always", "write Restart=")]
    [InlineData("PodmanArgs=--rm", "remove it")]
    [InlineData("PodmanArgs=--detach", "remove it")]
    [InlineData("PodmanArgs=-itd", "remove it")]
    [InlineData("Secret=type=env,target=A", "Secret= is not")]
    [InlineData("Secret=a,b", "Secret= is not")]
    [InlineData("Secret=a,target=/a:rw", "Secret= is not")]
    [InlineData("Secret=a,uid=app", "Secret= is not")]
    [InlineData("Secret=a,gid=-1", "Secret= is not")]
    [InlineData("Secret=a,mode=4755", "Secret= is not")]
    [InlineData("Secret=a,mode=0800", "Secret= is not")]
    [InlineData("[Service]\nType=forking", "does not fit a container")]
    [InlineData("[Service]\nExecStart=/bin/web", "would replace the container")]
    [InlineData("[Service]\nDynamicUser=yes", "the engine's client")]
    [InlineData("[Service]\nGroup=staff", "the engine's client")]
    [InlineData("Network=none\n[X-Fleet]\nConnect=db:5432", "cannot work with Network=none")]
    [InlineData("Network=a", "has the name")]
    [InlineData("Volume=my data:/a", "has the name")]
    [InlineData("Volume=../data:/a:Z", "would write to shipped files")]
    [InlineData("Environment==1", "NAME=VALUE")]
    [InlineData("Label=a=\0", "null character")]
    [InlineData("PublishPort=80:65536/udp", "up to 65535")]
    [InlineData("PodmanArgs=--volume=data:/a", "write Volume=")]
    [InlineData("PodmanArgs=--tty --mount type=volume", "write Volume=")]
    [InlineData("PodmanArgs=--volumes-from db", "write Volume=")]
    [InlineData("PodmanArgs=--network=host", "write Network=")]
    [InlineData("PodmanArgs=--pod a", "write Network=")]
    [InlineData("PodmanArgs=--rmi", "remove it")]
    [InlineData("PodmanArgs=-it", "remove it")]
    [InlineData("Secret=a,type=file", "Secret= is not")]
    public void A_line_that_cannot_work_is_refused(string lines, string reason)
    {
        var problem = Assert.Single(ProblemsOf(lines));

        Assert.Contains(reason, problem.What, StringComparison.Ordinal);
        Assert.True(problem.IsRefusal);
    }

    [Theory]
    [InlineData("AutoUpdate=registry", "has no effect")]
    [InlineData("[Service]\nMemoryMax=1G", "does not reach a container")]
    [InlineData("[Service]\nCPUQuota=50%", "does not reach a container")]
    [InlineData("Exec=date +%s", "has a format")]
    public void A_line_with_a_surprising_effect_is_named_but_can_be_stored(string lines, string reason)
    {
        var problem = Assert.Single(ProblemsOf(lines));

        Assert.Contains(reason, problem.What, StringComparison.Ordinal);
        Assert.False(problem.IsRefusal);
    }

    [Theory]
    [InlineData("DNS", "192.0.2.1", "none")]
    [InlineData("GroupAdd", "audio", "keep-groups")]
    [InlineData("LogDriver", "journald", "k8s-file")]
    [InlineData("LogOpt", "tag=a", "path=/a")]
    [InlineData("Network", "back", "back:alias=a")]
    [InlineData("Network", "host", "pasta")]
    [InlineData("Notify", "false", "true")]
    [InlineData("Ulimit", "nofile=1", "host")]
    [InlineData("UserNS", "host", "auto")]
    [InlineData("Volume", "data:/a:Z", "data:/a:U")]
    [InlineData("Volume", "data:/a:ro", "data:/a:ro,idmap=uids=0-1-1")]
    [InlineData("Volume", "data:/a", "data:/a\nVolume=more:/b:O")]
    [InlineData("UIDMap", "", "0:1000:1")]
    [InlineData("GIDMap", "", "0:1000:1")]
    public void Only_a_value_that_Docker_lacks_needs_Podman(string key, string ofBoth, string ofPodman)
    {
        Assert.Null(SettingsOf($"{key}={ofBoth}").Container!.KeyOfPodman);
        Assert.Equal(key, SettingsOf($"{key}={ofPodman}").Container!.KeyOfPodman);
    }

    [Theory]
    [InlineData("HealthInterval=1m30s")]
    [InlineData("PublishPort=${ADDRESS}:80:80")]
    [InlineData("SeccompProfile=unconfined")]
    [InlineData("EnvironmentFile=\"/etc/my web\"")]
    [InlineData("User=app\nGroup=staff")]
    [InlineData("PodmanArgs=--device /dev/null -t")]
    [InlineData("Volume=\nGroup=\nEnvironmentFile=")]
    [InlineData("Volume=./conf:/conf:O")]
    [InlineData("Volume=${STATE_DIRECTORY}/a:/a")]
    [InlineData("Network=back\nNetworkAlias=db")]
    [InlineData("PublishPort=[::1]:65534-65535:1-2/udp")]
    [InlineData("Pull=newer")]
    [InlineData("Exec=echo #1\nLabel=\"a=b #1\"")]
    [InlineData("Secret=my-key,type=env,target=KEY")]
    [InlineData("[Service]\nUser=root\nGroup=0\nDynamicUser=no")]
    public void A_sound_line_gets_no_remark(string lines) => Assert.Empty(ProblemsOf(lines));

    [Theory]
    [InlineData(1000, false)]
    [InlineData(1001, true)]
    public void A_file_may_have_a_thousand_settings(int settings, bool isRefused)
    {
        string besideImage = string.Concat(Enumerable.Repeat("Label=a=b\n", settings - 1));

        Assert.Equal(isRefused, ProblemsOf(besideImage).Any(problem => problem.IsRefusal));
    }

    [Fact]
    public void A_secret_has_the_options_of_Podman()
    {
        var secret = Assert.Single(SettingsOf("Secret=source=key,type=mount,target=/etc/key,uid=70,gid=71,mode=440").MountedSecrets);

        Assert.Equal(("key", "/etc/key", 70u, 71u), (secret.Name, secret.File, secret.User, secret.Group));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.GroupRead, secret.Mode);
    }

    [Theory]
    [InlineData("web@.service", "common")]
    [InlineData("web@1.service", "common own-1")]
    public void A_template_needs_only_the_secrets_of_all_its_instances(string unit, string expected)
    {
        var container = ContainerSection.Of(unit, Stored("Secret=common own-%i"))!;

        Assert.Equal(expected.Split(' '), container.Secrets.Select(secret => secret.Name));
    }

    [Theory]
    [InlineData("[X-Fleet]\nPort=80", 80)]
    [InlineData("[X-Fleet]\nPort=auto", 20001)]
    [InlineData("Network=host\n[X-Fleet]\nPort=auto", null)]
    public void The_port_filter_learns_both_sides_of_a_published_port(string lines, int? inner) =>
        Assert.Equal([new UnitPort(20001, inner)], UnitPort.Of(Unit, Stored(lines).Serialise(), SettingsOf(lines), 20001));

    [Fact]
    public void A_template_may_name_its_things_by_the_instance() =>
        Assert.Empty(XFleetWarnings.FindInContainer("web@.service", Stored("ContainerName=web-%i\nVolume=%i:/a\nPublishPort=%i:80")));

    [Theory]
    [InlineData("81:80", true)]
    [InlineData("0.0.0.0:81:80/tcp", true)]
    [InlineData("127.0.0.1:81:80", false)]
    [InlineData("81", false)]
    public void Only_a_fixed_port_on_all_addresses_is_taken_from_other_units(string value, bool isTaken) =>
        Assert.Equal(isTaken, SettingsOf($"PublishPort={value}").Container!.PublishedPorts.Contains(81));

    [Theory]
    [InlineData("%i-data", true)]
    [InlineData("%p-data", true)]
    [InlineData("%N", true)]
    [InlineData("%S/data", false)]
    [InlineData("${DATA}", false)]
    [InlineData("./data", false)]
    public void A_source_is_a_name_unless_it_begins_like_a_path(string source, bool isNamed) =>
        Assert.Equal(isNamed, ContainerVolume.Parse($"{source}:/a").IsNamed);

    [Theory]
    [InlineData("host")]
    [InlineData("none")]
    [InlineData("default")]
    [InlineData("podman")]
    [InlineData("slirp4netns:mtu=1500")]
    public void A_mode_of_an_engine_is_no_network_to_create(string mode) => Assert.False(ContainerNetwork.Parse(mode).IsNamed);

    private static IEnumerable<ContainerProblem> ProblemsOf(string lines) => XFleetWarnings.FindInContainer(Unit, Stored(lines));
}
