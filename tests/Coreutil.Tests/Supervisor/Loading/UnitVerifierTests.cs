using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Supervisor.Loading;

// The messages are those in the log of systemd 252. If systemd ignores a problem silently, the message describes the effect.
public sealed class UnitVerifierTests
{
    private static readonly UnitVerifier _verifier = new(new SpecifierContext { HostName = "h" });

    [Theory]
    [InlineData("ExecStart=/bin/true", "")]
    [InlineData("ExecStart=/bin/true\n[X-Fleet]\nMachineOf=a.service", "")]
    [InlineData("ExecStart=/bin/true\nType=notify-reload\nReloadSignal=SIGUSR1\nMemoryLimit=1G", "")]
    [InlineData("ExecStart=/bin/true\nReloadSignal=SIGNOTHING", "3:1: Failed to parse signal name, ignoring: SIGNOTHING")]
    [InlineData("ExecStart=/bin/true\nBogus=1", "3:1: Unknown key 'Bogus' in section [Service], ignoring.")]
    [InlineData("ExecStart=/bin/true\n[Bogus]\nA=1", "4:1: Unknown section 'Bogus'. Ignoring.")]
    [InlineData("ExecStart=/bin/true\nRestart=sometimes", "3:1: Failed to parse service restart specifier, ignoring: sometimes (one of no, always, on-success, on-failure, on-abnormal, on-abort, on-watchdog)")]
    [InlineData("ExecStart=/bin/true\nTimeoutStopSec=soon", "3:1: Failed to parse time value, ignoring: soon")]
    [InlineData("ExecStart=/bin/true\nRestartSec=soon", "3:1: Failed to parse sec value, ignoring: soon")]
    [InlineData("ExecStart=/bin/true\nKillMode=x", "3:1: Failed to parse kill mode specification, ignoring: x (one of control-group, mixed, process, none)")]
    [InlineData("ExecStartPre=/bin/echo \"a\nExecStart=/bin/true", "2:1: Unbalanced quoting, ignoring: \"/bin/echo \"a\": systemd refuses the unit (load state bad-setting), unitd ignores the line")]
    [InlineData("ExecStart=/bin/true\nRemainAfterExit=perhaps", "3:1: Failed to parse boolean value, ignoring: perhaps")]
    [InlineData("ExecStart=/bin/true\nKillSignal=SIGNOTHING", "3:1: Failed to parse signal name, ignoring: SIGNOTHING")]
    [InlineData("ExecStart=/nonexistent/x", "2:1: Command /nonexistent/x is not executable: No such file or directory: the command ends with 203/EXEC")]
    [InlineData("ExecStartPre=- /bin/true\nExecStart=/bin/true", "2:1: Empty path in command line, ignoring: '- /bin/true': a blank stands between the prefix and /bin/true; systemd ignores the line, unitd runs it: write them together")]
    [InlineData("Type=simple", "2:1: Service has no ExecStart=, ExecStop=, or SuccessAction=. Refusing. (load state bad-setting)")]
    [InlineData("Type=oneshot\nExecStop=/bin/true", "2:1: Service has no ExecStart= setting, which is only allowed for RemainAfterExit=yes services. Refusing. (load state bad-setting)")]
    [InlineData("ExecStart=/bin/true\nExecStart=/bin/true", "2:1: Service has more than one ExecStart= setting, which is only allowed for Type=oneshot services. Refusing. (load state bad-setting)")]
    [InlineData("Type=oneshot\nExecStart=/bin/true\nRestart=on-success", "2:1: Service has Restart= set to either always or on-success, which isn't allowed for Type=oneshot services. Refusing. (load state bad-setting)")]
    [InlineData("Type=oneshot\nExecStart=/bin/true\nRestartForceExitStatus=3", "2:1: Service has RestartForceExitStatus= set, which isn't allowed for Type=oneshot services. Refusing. (load state bad-setting)")]
    [InlineData("Type=oneshot\nExecStart=/bin/true\nExecStart=/bin/true\nRestart=on-failure", "")]
    [InlineData("Type=oneshot\nExecStop=/bin/true\nRemainAfterExit=yes", "")]
    [InlineData("Type=dbus\nExecStart=/bin/true", "2:1: Service is of type D-Bus but no D-Bus service name has been specified. Refusing. (load state bad-setting)")]
    [InlineData("ExecStart=/bin/true \\q", "2:1: Ignoring unknown escape sequences: \"\\q\" (a backslash is written \\\\)")]
    public void A_problem_is_reported_with_its_place(string lines, string problems) =>
        Assert.Equal(problems, string.Join('|', _verifier.Verify("a.service", "/a.service", $"[Service]\n{lines}\n")));

    // fleetctl's warnings: the unit may run under a newer systemd, and its programs are on another machine.
    [Theory]
    [InlineData("ExecStart=/nonexistent/x", "")]
    [InlineData("ExecStart=/x\nOpenFile=/a\nType=notify-reload\nMemoryZSwapMax=1G", "")]
    [InlineData("ExecStart=/x\nExecReloadPost=/y\nMemoryTHP=never\n[Install]\nUpheldBy=a.target", "")]
    [InlineData("ExecStart=/x\n[Unit]\nFailureAction=soft-reboot\nJobTimeoutAction=halt-force", "")]
    [InlineData("ExecStart=/x\nMemoryLimit=1G", "3:1: newer versions of systemd ignore MemoryLimit=, use MemoryMax=")]
    [InlineData("ExecStart=/x\nCPUShares=512", "3:1: newer versions of systemd ignore CPUShares=, use CPUWeight=")]
    [InlineData("ExecStart=/x\nRestrat=always", "3:1: unknown setting Restrat=, did you mean Restart=?")]
    [InlineData("ExecStart=/x\nRestartStep=3", "3:1: unknown setting RestartStep=, did you mean RestartSteps=?")]
    [InlineData("ExecStart=/x\nColour=red", "3:1: unknown setting Colour=")]
    [InlineData("ExecStart=/x\n[Unit]\nRestart=always", "4:1: Restart= belongs into [Service], not into [Unit]")]
    [InlineData("ExecStart=/x\nAfter=b.service", "3:1: After= belongs into [Unit], not into [Service]")]
    [InlineData("ExecStart=/x\n[Instal]\nWantedBy=a.target", "4:1: unknown section [Instal], did you mean [Install]?")]
    [InlineData("Type=simple", "2:1: Service has no ExecStart=, ExecStop=, or SuccessAction=. Refusing. (load state bad-setting)")]
    [InlineData("Type=dbus\nBusName=a.b\nExecStart=/x", "")] // only unitd refuses this type
    [InlineData("[Unit]\nSuccessAction=reboot", "")]
    public void For_another_machine_only_general_problems_are_reported(string lines, string problems) => Assert.Equal(
        problems, string.Join('|', new UnitVerifier(new SpecifierContext { HostName = "h" }) { IsForOtherMachines = true }.Verify("a.service", "a.service", $"[Service]\n{lines}\n")));

    [Theory]
    [InlineData("RestartSteps=3", "RestartSteps")]
    [InlineData("PrivatePIDs=yes", "PrivatePIDs")]
    [InlineData("PrivateUsers=self", "PrivateUsers")]
    [InlineData("ProtectControlGroups=strict", "ProtectControlGroups")]
    [InlineData("ProtectHostname=private", "ProtectHostname")]
    [InlineData("CPUSchedulingPolicy=ext", "CPUSchedulingPolicy")]
    [InlineData("[Unit]\nFailureAction=soft-reboot", "FailureAction")]
    [InlineData("[Unit]\nConditionKernelModuleLoaded=loop", "ConditionKernelModuleLoaded")]
    [InlineData("[Install]\nUpheldBy=a.target", "UpheldBy")]
    public void A_setting_of_a_later_systemd_is_named_as_ignored_and_is_no_mistake(string lines, string setting)
    {
        string text = $"[Service]\nExecStart=/bin/true\n{lines}\n";

        Assert.Empty(_verifier.Verify("a.service", "/a.service", text));
        Assert.Equal(setting, Assert.Single(_verifier.IgnoredBy("a.service", "/a.service", text)));
    }

    [Fact]
    public void A_name_that_fleet_refuses_is_reported() =>
        Assert.Contains(_verifier.Verify("a b.service", "/a b.service", "[Service]\nExecStart=/bin/true\n"), problem => problem.What == "invalid character ' ' in unit name: fleet takes no such unit");

    [Theory]
    [InlineData("SocketMode=0600", "Unit has no Listen setting (ListenStream=, ListenDatagram=, ListenFIFO=, ...). Refusing.")]
    [InlineData("ListenDatagram=/a\nAccept=yes", "Unit configured for accepting sockets, but sockets are non-accepting. Refusing.")]
    public void A_socket_that_cannot_listen_is_refused(string lines, string problem) =>
        Assert.Equal($"2:1: {problem} (load state bad-setting)", string.Join('|', _verifier.Verify("a.socket", "/a.socket", $"[Socket]\n{lines}\n")));
}
