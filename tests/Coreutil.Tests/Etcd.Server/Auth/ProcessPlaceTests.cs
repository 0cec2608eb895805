using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Tests.Etcd.Server.Auth;

// docs/reference/security.md, "Deployed programs".
public sealed class ProcessPlaceTests
{
    private const string Own = "/cg/system.slice/etcd.service";

    private static readonly UserEntry _ann = new("ann", 1000, 1000, "/", "/bin/sh");

    [Theory]
    [InlineData("/cg/system.slice/web.service", "web.service")]
    [InlineData("/cg/system.slice/system-web.slice/web@1.service", "web@1.service")]
    [InlineData("/cg/system.slice/web.service/sidekick.service", "web.service")]
    [InlineData("/cg/system.slice/_cpu.service", "cpu.service")]
    [InlineData("/cg/unitd-0a1b/_cpu.service", "_cpu.service")]
    [InlineData("/cg/system.slice/docker-gc.service", "docker-gc.service")]
    [InlineData("/cg/system.slice/unitd-watch.service/other.service", "unitd-watch.service")]
    [InlineData("/cg/user.slice/user-1000.slice/session-4.scope", "session-4.scope")]
    [InlineData("/cg/user.slice/user-1000.slice/user@1000.service/app.slice/web.service", "user@1000.service")]
    public void A_process_belongs_to_the_topmost_unit_of_its_cgroup(string group, string unit) =>
        Assert.Equal(new(CallerKind.Unit, unit), ProcessPlace.Describe(group, Own, _ann, isAdministrator: false));

    [Theory]
    [InlineData("/cg/system.slice/web.service", CallerKind.Administrator)]
    [InlineData(null, CallerKind.Administrator)]
    [InlineData("/cg/system.slice/docker-0a1b.scope", CallerKind.HostContainer)]
    [InlineData("/cg/docker/0a1b", CallerKind.HostContainer)]
    [InlineData("/cg/machine.slice/libpod-0a1b.scope/container", CallerKind.HostContainer)]
    [InlineData("/cg/system.slice/web.service/libpod-payload-0a1b", CallerKind.Unit)]
    public void Root_is_an_administrator_except_in_a_container(string? group, CallerKind kind) =>
        Assert.Equal(kind, ProcessPlace.Describe(group, Own, user: null, isAdministrator: true).Kind);

    [Fact]
    public void The_container_around_the_whole_machine_does_not_count()
    {
        const string Machine = "/cg/docker/0a1b";

        Assert.Equal(new(CallerKind.Administrator), ProcessPlace.Describe(Machine, Machine, user: null, isAdministrator: true));
        Assert.Equal(new(CallerKind.Unit, "a.service"), ProcessPlace.Describe($"{Machine}/unitd-1/a.service", Machine, _ann, false));
    }

    [Theory]
    [InlineData(null)]
    [InlineData(Own)]
    public void Without_a_cgroup_of_its_own_only_the_user_is_known(string? group)
    {
        Assert.Equal(new(CallerKind.User, "ann", 1000), ProcessPlace.Describe(group, Own, _ann, isAdministrator: false));
        Assert.Equal(new(CallerKind.Unknown), ProcessPlace.Describe(group, Own, user: null, isAdministrator: false));
    }
}
