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
    public void A_line_that_cannot_work_is_refused(string lines, string reason)
    {
        var problem = Assert.Single(ProblemsOf(lines));

        Assert.Contains(reason, problem.What, StringComparison.Ordinal);
        Assert.True(problem.IsRefusal);
    }

    [Theory]
    [InlineData("AutoUpdate=registry", "has no effect")]
    [InlineData("EnvironmentFile=./settings", "each user of the machines can read it")]
    [InlineData("[Service]\nMemoryMax=1G", "does not reach a container")]
    public void A_line_with_a_surprising_effect_gets_only_a_warning(string lines, string reason)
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

    private static IEnumerable<ContainerProblem> ProblemsOf(string lines) => XFleetWarnings.FindInContainer(Unit, Stored(lines));
}
