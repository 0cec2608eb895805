using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Supervisor.Loading;

/// <summary>Each kind of setting accepts a valid value and reports an invalid one. Another test compares the messages with those of a real systemd.</summary>
public sealed class SettingRulesTests
{
    private static readonly SettingRules _rules = new(new SpecifierContext { HostName = "h" });

    [Theory]
    [InlineData("RemainAfterExit", "yes", "perhaps")]
    [InlineData("RestartSec", "5min", "soon")]
    [InlineData("TimeoutStopSec", "5", "soon")]
    [InlineData("TimeoutStartSec", "5", "soon")]
    [InlineData("TimeoutAbortSec", "5", "soon")]
    [InlineData("TimeoutSec", "5", "soon")]
    [InlineData("StartLimitBurst", "5", "-1")]
    [InlineData("UMask", "0022", "9")]
    [InlineData("KillSignal", "SIGINT", "SIGNOTHING")]
    [InlineData("SyslogLevel", "debug", "loud")]
    [InlineData("LimitNOFILE", "1:2", "2:1")]
    [InlineData("Nice", "-20", "-21")]
    [InlineData("Nice", "19", "20")]
    [InlineData("OOMScoreAdjust", "-1000", "-1001")]
    [InlineData("OOMScoreAdjust", "1000", "1001")]
    [InlineData("Type", "notify", "other")]
    [InlineData("Restart", "on-abort", "sometimes")]
    [InlineData("KillMode", "mixed", "other")]
    [InlineData("NotifyAccess", "exec", "other")]
    [InlineData("ExitType", "cgroup", "other")]
    [InlineData("TimeoutStartFailureMode", "abort", "other")]
    [InlineData("OOMPolicy", "stop", "other")]
    [InlineData("RuntimeDirectoryPreserve", "restart", "other")]
    [InlineData("RuntimeDirectoryPreserve", "1", "2")]
    [InlineData("OnFailureJobMode", "fail", "other")]
    [InlineData("CollectMode", "inactive", "other")]
    [InlineData("FailureAction", "reboot", "other")]
    [InlineData("ProtectSystem", "full", "other")]
    [InlineData("ProtectHome", "tmpfs", "other")]
    [InlineData("CPUSchedulingPolicy", "idle", "never")]
    [InlineData("IOSchedulingClass", "idle", "other")]
    [InlineData("DevicePolicy", "strict", "other")]
    [InlineData("BindIPv6Only", "both", "other")]
    [InlineData("SocketProtocol", "sctp", "other")]
    [InlineData("After", "a.service b.target", "a.service b")]
    [InlineData("Documentation", "man:a(1) http://a/", "man:a(1) a")]
    [InlineData("RequiresMountsFor", "/a /b", "/a b")]
    [InlineData("ConditionPathExists", "|!/a", "|!a")]
    [InlineData("AssertPathExists", "/a", "/a/../b")]
    [InlineData("ConditionHost", "a%%", "%z")]
    [InlineData("SuccessExitStatus", "3 SIGINT", "3 x")]
    [InlineData("FailureActionExitStatus", "255", "256")]
    [InlineData("SyslogIdentifier", "a", "%z")]
    [InlineData("User", "daemon", "a:b")]
    [InlineData("User", "65534", "65535")]
    [InlineData("SupplementaryGroups", "a b", "a b/c")]
    [InlineData("WorkingDirectory", "~", "a")]
    [InlineData("WorkingDirectory", "-/a", "-a")]
    [InlineData("RootDirectory", "/a", "a")]
    [InlineData("PIDFile", "a.pid", "../a.pid")]
    [InlineData("EnvironmentFile", "-/a", "-a")]
    [InlineData("ListenFIFO", "/a", "a")]
    [InlineData("Symlinks", "/a", "a")]
    [InlineData("PathExists", "/a", "a")]
    [InlineData("ReadOnlyPaths", "-/a +/b", "-/a +b")]
    [InlineData("RuntimeDirectory", "a b/c", "a /b")]
    [InlineData("StateDirectory", "a", "private/a")]
    [InlineData("CacheDirectory", "a", "a/..")]
    [InlineData("PassEnvironment", "A B", "A B-C")]
    [InlineData("UnsetEnvironment", "A B=c", "A 1=c")]
    [InlineData("StandardInput", "file:/a", "file:a")]
    [InlineData("StandardOutput", "append:/a", "paper")]
    [InlineData("StandardError", "fd:a", "fd:a:b")]
    [InlineData("FileDescriptorName", "a", "a:b")]
    [InlineData("Unit", "a.service", "a")]
    [InlineData("Service", "a.service", "a.socket")]
    [InlineData("Service", "a@b.service", "a@.service")]
    [InlineData("Sockets", "a.socket", "a.service")]
    [InlineData("Slice", "a.slice", "a.service")]
    [InlineData("OnActiveSec", "5", "soon")]
    [InlineData("OnCalendar", "daily", "sometimes")]
    [InlineData("ListenStream", "80", "port")]
    [InlineData("ListenSequentialPacket", "/a", "80")]
    [InlineData("MemoryMax", "10%", "much")]
    [InlineData("CPUWeight", "idle", "0")]
    [InlineData("IOWeight", "10000", "10001")]
    [InlineData("CPUQuota", "150%", "0%")]
    public void A_setting_accepts_a_valid_value_and_reports_an_invalid_one(string setting, string good, string bad)
    {
        Assert.Empty(FaultsOf(setting, good));
        Assert.Single(FaultsOf(setting, bad));
    }

    [Fact]
    public void A_calendar_event_that_only_systemd_refuses_is_kept_with_advice()
    {
        var fault = Assert.Single(FaultsOf("OnCalendar", "06:00 18:00"));

        Assert.Equal(FaultEffect.Kept, fault.Effect);
        Assert.EndsWith("OnCalendar=*-*-* 06:00:00", fault.Advice, StringComparison.Ordinal);
    }

    private static IEnumerable<SettingFault> FaultsOf(string setting, string value) => _rules.FaultsOf("a.service", new UnitOption("Service", setting, value));
}
