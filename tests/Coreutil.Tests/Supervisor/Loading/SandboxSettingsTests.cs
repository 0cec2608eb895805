using System.Collections.Immutable;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Supervisor.Loading;

/// <summary>The sandbox that follows from the settings of a service. The functional tests check it from inside real services.</summary>
public sealed class SandboxSettingsTests : IDisposable
{
    private const ulong Chown = 1;
    private const ulong Kill = 1 << 5;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // systemd.exec(5): several lines are merged, an inverted line removes capabilities, and an empty one resets the list.
    [Theory]
    [InlineData("", ulong.MaxValue)]
    [InlineData("CapabilityBoundingSet=", 0)]
    [InlineData("CapabilityBoundingSet=CAP_CHOWN\nCapabilityBoundingSet=cap_kill", Chown | Kill)]
    [InlineData("CapabilityBoundingSet=CAP_CHOWN CAP_KILL\nCapabilityBoundingSet=~CAP_KILL", Chown)]
    [InlineData("CapabilityBoundingSet=~CAP_CHOWN", ulong.MaxValue & ~Chown)]
    [InlineData("CapabilityBoundingSet=CAP_CHOWN\nCapabilityBoundingSet=~", ulong.MaxValue)]
    [InlineData("CapabilityBoundingSet=CAP_CHOWN\nCapabilityBoundingSet=\nCapabilityBoundingSet=CAP_KILL", Kill)]
    public void A_set_of_capabilities_is_parsed(string lines, ulong expected) => Assert.Equal(expected, Load(lines).Context.Sandbox.BoundingSet);

    [Fact]
    public void The_later_setting_of_a_path_applies_and_directories_of_the_service_stay_writable()
    {
        var mounts = Load("ProtectSystem=strict\nProtectHome=read-only\nStateDirectory=app\nReadWritePaths=/home\nInaccessiblePaths=-/srv").Context.Sandbox.Mounts;

        Assert.Equal(MountAccess.ReadOnly, AccessOf("/"));
        Assert.Equal(MountAccess.ReadWrite, AccessOf("/home"));
        Assert.Equal(MountAccess.ReadWrite, AccessOf("/var/lib/app"));
        Assert.Equal(MountAccess.Inaccessible, AccessOf("/srv"));

        MountAccess AccessOf(string path) => mounts.Last(mount => mount.Path == path).Access;
    }

    // A service with DynamicUser=yes once ran as root.
    [Fact]
    public void A_dynamic_user_is_never_root_and_is_isolated()
    {
        var context = Load("DynamicUser=yes").Context;
        var sandbox = context.Sandbox;

        Assert.Equal("u", context.DynamicUser);
        Assert.True(sandbox is { HasNoNewPrivileges: true, NeedsMounts: true });
        Assert.Contains(new SandboxMount("/", MountAccess.ReadOnly), sandbox.Mounts);
    }

    // systemd.exec(5): DynamicUser= implies these settings. They cannot be turned off, because files of one service could otherwise belong to a later one.
    [Fact]
    public void A_dynamic_user_leaves_no_files_behind_whatever_the_settings_are()
    {
        var context = Load("DynamicUser=yes\nProtectSystem=full\nProtectHome=no\nPrivateTmp=no\nNoNewPrivileges=no").Context;

        Assert.True(context.HasPrivateTemporary && context.Sandbox.HasNoNewPrivileges);
        Assert.Contains(new SandboxMount("/", MountAccess.ReadOnly), context.Sandbox.Mounts);
        Assert.Contains(new SandboxMount("/home", MountAccess.ReadOnly, IsOptional: true), context.Sandbox.Mounts);
    }

    // systemd.exec(5): a source that is no absolute path is a name in the credential store. By default it is the name of the credential.
    [Theory]
    [InlineData("key:/secret", "/secret")]
    [InlineData("key:other", "/etc/credstore/other")]
    [InlineData("key", "/etc/credstore/key")]
    public void A_credential_is_in_a_directory_of_its_unit(string setting, string source) =>
        Assert.Equal(new ExecCredential("/run/credentials/u.service/key", source), Assert.Single(Load($"LoadCredential={setting}").Context.Credentials));

    [Theory]
    [InlineData("IPAddressDeny=any", true)]
    [InlineData("IPAddressDeny=any\nPrivateNetwork=yes", false)]
    [InlineData("IPAddressDeny=any\nIPAddressDeny=", false)]
    [InlineData("RootImage=/image\nPrivateNetwork=yes", true)]
    public void A_service_with_an_unsupported_restriction_is_refused(string lines, bool isRefused) =>
        Assert.Equal(isRefused, Load(lines).Problems.Any(problem => problem.Contains("is not carried out by unitd", StringComparison.Ordinal)));

    [Fact]
    public void A_disconnected_tmp_is_private()
    {
        var definition = Load("PrivateTmp=disconnected");

        Assert.True(definition.Context.HasPrivateTemporary);
        Assert.Empty(definition.Ignored);
    }

    [Fact]
    public void Ignored_settings_are_listed_once()
    {
        var definition = Load("SystemCallFilter=@system-service\nSystemCallFilter=~@mount\nProtectClock=yes\nNice=5\nX-Mine=1\nCPUAccounting=yes\nNoSuchSetting=1");

        Assert.Equal(["SystemCallFilter", "ProtectClock"], definition.Ignored);
    }

    [Fact]
    public void Limits_of_a_group_are_parsed()
    {
        Assert.Equal(new GroupLimits(512 << 20, 7, 1.5), Load("MemoryMax=512M\nTasksMax=7\nCPUQuota=150%").Context.GroupLimits);
        // No value in a unit file may crash the supervisor.
        Assert.NotNull(Load("MemoryMax=99999999999999999999E\nTasksMax=9999999999999999999999999999%\nLimitFSIZE=99999999999999999999E").Context);
        Assert.Equal(GroupLimits.None, Load("MemoryMax=infinity\nTasksMax=infinity").Context.GroupLimits);
    }

    // systemd-system.conf(5), DefaultTasksMax=: a service that forks without end must leave processes for the others.
    [Fact]
    public void By_default_a_service_may_use_a_share_of_all_processes()
    {
        var limits = Load("").Context.GroupLimits;

        Assert.True(limits is { HasDefaultTasks: true, Tasks: > 100 });
        Assert.Equal(limits.Tasks, Load("TasksMax=15%").Context.GroupLimits.Tasks);
        Assert.Equal(limits, Load("TasksMax=many").Context.GroupLimits);
        Assert.Equal(limits, Load("TasksMax=0").Context.GroupLimits);
        Assert.Empty(new LimitedGroup(directory: null).Apply(limits).Missing);
    }

    [Fact]
    public void The_root_directory_of_a_service_contains_its_directories_and_sockets()
    {
        var context = Load("RootDirectory=/srv/jail\nStateDirectory=app:link\nLoadCredential=secret:/s").Context;
        var mounts = ServiceDirectories.SandboxOf(context, privateDirectory: "", notifySocket: "/run/x/notify").Mounts;

        Assert.Equal(
            ["/dev", "/proc", "/run/credentials/u.service", "/run/x/notify", "/sys", "/var/lib/app", "/var/lib/link"],
            mounts.Where(mount => mount.Source == mount.Path).Select(mount => mount.Path).Order(StringComparer.Ordinal));
        Assert.DoesNotContain(Load("RootDirectory=/srv/jail\nMountAPIVFS=no").Context.Sandbox.Mounts, mount => mount.Path == "/proc");
    }

    // In its own mount namespace, file systems that the service mounts would be invisible to other processes.
    [Fact]
    public void A_service_without_restrictions_has_no_mount_namespace() => Assert.Empty(Load("StateDirectory=app").Context.Sandbox.Mounts);

    // systemd.exec(5): a path without a plus refers to the host.
    [Fact]
    public void A_host_path_applies_only_inside_the_root_directory() => Assert.Equal(
        ["/within", "/own"],
        Load("RootDirectory=/srv/jail/\nMountAPIVFS=no\nReadOnlyPaths=/srv/jail/within /srv/jailed /etc -+/own").Context.Sandbox.Mounts.Select(mount => mount.Path));

    // ReadOnlyPaths= changes only the access to a path, not its content.
    [Fact]
    public void A_later_setting_for_a_path_keeps_the_earlier_content()
    {
        var joined = SandboxMount.Join(new("/dev", MountAccess.ReadWrite, Source: "/dev", KeepsOther: true), new("/dev", MountAccess.ReadOnly));

        Assert.Equal(new SandboxMount("/dev", MountAccess.ReadOnly, Source: "/dev", KeepsOther: true), joined);
    }

    [Fact]
    public void With_cgroup_v1_a_unit_gets_a_group_in_each_hierarchy_that_limits_it()
    {
        string own = Directory.CreateDirectory(Path.Combine(_directory, "systemd/unitd/a.service")).FullName;
        string pids = Directory.CreateDirectory(Path.Combine(_directory, "pids/unitd/a.service")).FullName;
        File.WriteAllText(Path.Combine(_directory, "pids/cgroup.procs"), "");
        File.WriteAllText(Path.Combine(pids, "pids.max"), "max");
        var group = new LimitedGroup(own, _directory);

        var (joined, missing) = group.Apply(new GroupLimits(Memory: 1, Tasks: 7));

        Assert.Equal([Path.Combine(pids, "cgroup.procs")], joined);
        Assert.Equal(["MemoryMax"], missing);
        Assert.Equal("7", File.ReadAllText(Path.Combine(pids, "pids.max")));
    }

    // A limit of processors is two numbers there.
    [Fact]
    public void With_cgroup_v1_every_number_of_a_limit_is_written()
    {
        string own = Directory.CreateDirectory(Path.Combine(_directory, "systemd/unitd/a.service")).FullName;
        string processors = Directory.CreateDirectory(Path.Combine(_directory, "cpu/unitd/a.service")).FullName;
        File.WriteAllText(Path.Combine(_directory, "cpu/cgroup.procs"), "");
        File.WriteAllText(Path.Combine(processors, "cpu.cfs_period_us"), "1");
        File.WriteAllText(Path.Combine(processors, "cpu.cfs_quota_us"), "-1");

        var (_, missing) = new LimitedGroup(own, _directory).Apply(new GroupLimits(Processors: 0.5));

        Assert.Empty(missing);
        Assert.Equal(("100000", "50000"), (File.ReadAllText(Path.Combine(processors, "cpu.cfs_period_us")), File.ReadAllText(Path.Combine(processors, "cpu.cfs_quota_us"))));
    }

    [Fact]
    public void With_cgroup_v2_the_limits_are_in_the_units_own_group()
    {
        string own = Directory.CreateDirectory(Path.Combine(_directory, "unitd/a.service")).FullName;
        File.WriteAllText(Path.Combine(own, "cpu.max"), "max 100000");

        var (joined, missing) = new LimitedGroup(own, "/nowhere").Apply(new GroupLimits(Processors: 0.5));

        Assert.Equal((0, 0), (joined.Length, missing.Length));
        Assert.Equal("50000 100000", File.ReadAllText(Path.Combine(own, "cpu.max")));
    }

    private static UnitDefinition Load(string lines) => new UnitDefinitionLoader(new SpecifierContext { HostName = "h" })
        .Load("u.service", new UnitSources("/u.service", $"[Service]\nExecStart=/bin/true\n{lines}\n", ImmutableArray<(string, string)>.Empty, [], []));
}
