using System.Collections.Frozen;
using Coreutil.Core.CommandLine;

namespace Coreutil.Units.Files;

/// <summary>
/// The settings that systemd 252 knows, by section (systemd.directives(7)), and ReloadSignal=, which unitd carries out too. Names that
/// begin with X- belong to other programs and are never errors.
/// </summary>
public static class KnownSettings
{
    // A setting takes its whole line as one value, unless it stands in one of these groups.
    private const string UnitLists = """
        Documentation Requires Requisite Wants BindsTo BindTo Upholds Conflicts Before After OnFailure OnSuccess PropagatesReloadTo
        PropagateReloadTo ReloadPropagatedFrom PropagateReloadFrom PropagatesStopTo StopPropagatedFrom PartOf JoinsNamespaceOf
        RequiresOverridable RequisiteOverridable RequiresMountsFor
        """;

    private const string InstallLists = "Alias WantedBy RequiredBy Also";
    private const string ServiceLists = "SuccessExitStatus RestartPreventExitStatus RestartForceExitStatus Sockets";
    private const string SocketLists = "Symlinks ListenNetlink";
    private const string ExecLists = """
        RootImageOptions MountImages SupplementaryGroups CPUAffinity NUMAMask PassEnvironment UnsetEnvironment LogExtraFields
        CapabilityBoundingSet AmbientCapabilities SecureBits SystemCallFilter SystemCallArchitectures SystemCallLog RestrictNamespaces
        RestrictAddressFamilies RestrictFileSystems ReadWriteDirectories ReadOnlyDirectories InaccessibleDirectories ReadWritePaths
        ReadOnlyPaths InaccessiblePaths ExecPaths NoExecPaths BindPaths BindReadOnlyPaths TemporaryFileSystem RuntimeDirectory
        StateDirectory CacheDirectory LogsDirectory ConfigurationDirectory ExtensionImages ExtensionDirectories CoredumpFilter Delegate
        AllowedCPUs StartupAllowedCPUs AllowedMemoryNodes StartupAllowedMemoryNodes DeviceAllow IODeviceWeight IOReadBandwidthMax
        IOWriteBandwidthMax IOReadIOPSMax IOWriteIOPSMax IODeviceLatencyTargetSec BlockIODeviceWeight BlockIOReadBandwidth
        BlockIOWriteBandwidth DisableControllers IPAddressAllow IPAddressDeny RestrictNetworkInterfaces
        """;

    private const string LaterLists = """
        BPFDelegateCommands BPFDelegateMaps BPFDelegatePrograms BPFDelegateAttachments DelegateNamespaces NFTSet WantsMountsFor UpheldBy
        RefreshOnReload OOMRules
        """;

    private const string ServiceCommands = "ExecCondition ExecStartPre ExecStart ExecStartPost ExecReload ExecStop ExecStopPost";
    private const string SocketCommands = "ExecStartPre ExecStartPost ExecStopPre ExecStopPost";
    private const string LaterCommands = "ExecReloadPost";
    private const string ExecWithEscapes = "StandardInputText SetCredential";
    private const string LaterWithEscapes = "LogFilterPatterns";

    private const string Exec = $"""
        {ExecLists} {ExecWithEscapes}
        RemoveIPC ExecSearchPath TTYRows TTYColumns WorkingDirectory RootDirectory RootImage User Group DynamicUser Nice OOMScoreAdjust
        IOSchedulingClass IOSchedulingPriority CPUSchedulingPolicy CPUSchedulingPriority CPUSchedulingResetOnFork NUMAPolicy UMask
        Environment EnvironmentFile StandardInput StandardOutput StandardError StandardInputData LogLevelMax LogRateLimitIntervalSec
        LogRateLimitBurst LogNamespace SyslogIdentifier SyslogFacility SyslogLevel SyslogLevelPrefix TTYPath TTYReset TTYVHangup
        TTYVTDisallocate TimerSlackNSec SystemCallErrorNumber MemoryDenyWriteExecute RestrictRealtime RestrictSUIDSGID LockPersonality
        LimitCPU LimitFSIZE LimitDATA LimitSTACK LimitCORE LimitRSS LimitNOFILE LimitAS LimitNPROC LimitMEMLOCK LimitLOCKS
        LimitSIGPENDING LimitMSGQUEUE LimitNICE LimitRTPRIO LimitRTTIME PrivateTmp PrivateDevices PrivateNetwork PrivateUsers
        PrivateMounts PrivateIPC NetworkNamespacePath IPCNamespacePath MountFlags MountAPIVFS ProtectSystem ProtectHome
        ProtectKernelTunables ProtectKernelModules ProtectKernelLogs ProtectClock ProtectControlGroups ProtectHostname ProtectProc
        ProcSubset Personality RuntimeDirectoryMode RuntimeDirectoryPreserve StateDirectoryMode CacheDirectoryMode LogsDirectoryMode
        ConfigurationDirectoryMode SetCredentialEncrypted LoadCredential LoadCredentialEncrypted TimeoutCleanSec PAMName IgnoreSIGPIPE
        UtmpIdentifier UtmpMode SELinuxContext AppArmorProfile SmackProcessLabel NoNewPrivileges KeyringMode RootHash RootHashSignature
        RootVerity KillMode KillSignal RestartKillSignal SendSIGKILL SendSIGHUP FinalKillSignal WatchdogSignal Slice CPUAccounting
        CPUWeight StartupCPUWeight CPUShares StartupCPUShares CPUQuota CPUQuotaPeriodSec MemoryAccounting MemoryMin MemoryLow
        DefaultMemoryMin DefaultMemoryLow MemoryHigh MemoryMax MemorySwapMax MemoryLimit DevicePolicy IOAccounting IOWeight
        StartupIOWeight BlockIOAccounting BlockIOWeight StartupBlockIOWeight TasksAccounting TasksMax IPAccounting IPIngressFilterPath
        IPEgressFilterPath BPFProgram ManagedOOMSwap ManagedOOMMemoryPressure ManagedOOMMemoryPressureLimit ManagedOOMPreference
        SocketBindAllow SocketBindDeny
        """;

    private static readonly FrozenDictionary<string, FrozenSet<string>> _sections = new Dictionary<string, FrozenSet<string>>
    {
        ["Unit"] = Words("""
            Description SourcePath StopWhenUnneeded RefuseManualStart RefuseManualStop AllowIsolate DefaultDependencies OnFailureJobMode
            OnSuccessJobMode OnFailureIsolate IgnoreOnIsolate IgnoreOnSnapshot JobTimeoutSec JobRunningTimeoutSec JobTimeoutAction
            JobTimeoutRebootArgument StartLimitIntervalSec StartLimitInterval StartLimitBurst StartLimitAction FailureAction
            SuccessAction FailureActionExitStatus SuccessActionExitStatus RebootArgument CollectMode
            """, UnitLists, Conditions()),
        ["Install"] = Words("DefaultInstance", InstallLists),
        ["Service"] = Words("""
            Type ExitType RemainAfterExit GuessMainPID PIDFile BusName RestartSec TimeoutStartSec TimeoutStopSec TimeoutAbortSec
            TimeoutSec TimeoutStartFailureMode TimeoutStopFailureMode RuntimeMaxSec RuntimeRandomizedExtraSec WatchdogSec Restart
            RootDirectoryStartOnly NonBlocking NotifyAccess FileDescriptorStoreMax USBFunctionDescriptors USBFunctionStrings OOMPolicy
            PermissionsStartOnly StartLimitInterval StartLimitBurst StartLimitAction FailureAction RebootArgument BusPolicy
            SysVStartPriority ReloadSignal
            """, ServiceCommands, ServiceLists, Exec),
        ["Socket"] = Words("""
            ListenStream ListenDatagram ListenSequentialPacket ListenFIFO ListenSpecial ListenMessageQueue ListenUSBFunction
            SocketProtocol BindIPv6Only Backlog BindToDevice SocketUser SocketGroup SocketMode DirectoryMode Accept FlushPending
            Writable MaxConnections MaxConnectionsPerSource KeepAlive KeepAliveTimeSec KeepAliveIntervalSec KeepAliveProbes NoDelay
            Priority DeferAcceptSec ReceiveBuffer SendBuffer IPTOS IPTTL Mark ReusePort SmackLabel SmackLabelIPIn SmackLabelIPOut
            SELinuxContextFromNet PipeSize MessageQueueMaxMessages MessageQueueMessageSize FreeBind Transparent Broadcast
            PassCredentials PassSecurity PassPacketInfo Timestamping TCPCongestion TimeoutSec Service RemoveOnStop FileDescriptorName
            TriggerLimitIntervalSec TriggerLimitBurst
            """, SocketCommands, SocketLists, Exec),
        ["Timer"] = Words("""
            OnActiveSec OnBootSec OnStartupSec OnUnitActiveSec OnUnitInactiveSec OnCalendar AccuracySec RandomizedDelaySec
            FixedRandomDelay OnClockChange OnTimezoneChange Unit Persistent WakeSystem RemainAfterElapse
            """),
        ["Path"] = Words("PathExists PathExistsGlob PathChanged PathModified DirectoryNotEmpty Unit MakeDirectory DirectoryMode TriggerLimitIntervalSec TriggerLimitBurst"),
        ["Mount"] = Words("What Where Type Options SloppyOptions LazyUnmount ReadWriteOnly ForceUnmount DirectoryMode TimeoutSec", Exec),
        ["Automount"] = Words("Where ExtraOptions DirectoryMode TimeoutIdleSec"),
        ["Slice"] = Words("", Exec),
        ["Swap"] = Words("What Priority Options TimeoutSec", Exec),
    }.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Settings of systemd 253 to 262, and new values of older settings.</summary>
    private static readonly FrozenSet<string> _later = Words("""
        RootImagePolicy RootEphemeral ExtensionImagePolicy MountImagePolicy SetLoginEnvironment PrivateBPF PrivatePIDs BindLogSockets
        StateDirectoryAccounting StateDirectoryQuota CacheDirectoryAccounting CacheDirectoryQuota LogsDirectoryAccounting
        LogsDirectoryQuota ImportCredential MemoryKSM DefaultStartupMemoryLow StartupMemoryLow StartupMemoryHigh StartupMemoryMax
        StartupMemorySwapMax MemoryZSwapMax StartupMemoryZSwapMax MemoryZSwapWriteback DelegateSubgroup
        ManagedOOMMemoryPressureDurationSec MemoryPressureThresholdSec MemoryPressureWatch CoredumpReceive SurviveFinalKillSignal
        ConditionVersion AssertVersion ConditionKernelModuleLoaded AssertKernelModuleLoaded RestartSteps RestartMaxDelaySec RestartMode
        FileDescriptorStorePreserve OpenFile PassPIDFD AcceptFileDescriptors PassFileDescriptorsToExec PollLimitIntervalSec
        PollLimitBurst DeferTrigger DeferTriggerMaxSec RandomizedOffsetSec DeferReactivation ConcurrencySoftMax ConcurrencyHardMax
        ConditionPathIsSocket AssertPathIsSocket ConditionFraction AssertFraction ConditionMachineTag AssertMachineTag
        RestartRandomizedDelaySec LUOSession RootMStack UserNamespacePath MemoryTHP CPUSetPartition CPUPressureThresholdSec
        CPUPressureWatch IOPressureThresholdSec IOPressureWatch BindNetworkInterface XAttrEntryPoint XAttrListen XAttrAccept
        ActivatingConcurrencyMax CPUSchedulingPolicy=ext PrivateTmp=disconnected PrivateUsers=self PrivateUsers=identity
        PrivateUsers=full PrivateUsers=managed ProtectHostname=private ProtectControlGroups=private ProtectControlGroups=strict
        """, LaterCommands, LaterLists, LaterWithEscapes, LaterActions());

    private static readonly FrozenSet<string> _names = Words([.. _sections.Values.SelectMany(names => names), .. _later]);
    private static readonly FrozenSet<string> _lists = Words(UnitLists, InstallLists, ServiceLists, SocketLists, ExecLists, LaterLists);
    private static readonly FrozenSet<string> _commands = Words(ServiceCommands, SocketCommands, LaterCommands);
    private static readonly FrozenSet<string> _withEscapes = Words(ExecWithEscapes, LaterWithEscapes);

    /// <summary>
    /// Settings that systemd 262 ignores, with their successors. CPUAccounting= is missing, because that accounting is always on.
    /// </summary>
    private static readonly FrozenDictionary<string, string> _removed = new Dictionary<string, string>
    {
        ["MemoryLimit"] = "MemoryMax",
        ["DefaultMemoryMin"] = "MemoryMin",
        ["DefaultMemoryLow"] = "MemoryLow",
        ["DefaultStartupMemoryLow"] = "StartupMemoryLow",
        ["CPUShares"] = "CPUWeight",
        ["StartupCPUShares"] = "StartupCPUWeight",
        ["BlockIOAccounting"] = "IOAccounting",
        ["BlockIOWeight"] = "IOWeight",
        ["StartupBlockIOWeight"] = "StartupIOWeight",
        ["BlockIODeviceWeight"] = "IODeviceWeight",
        ["BlockIOReadBandwidth"] = "IOReadBandwidthMax",
        ["BlockIOWriteBandwidth"] = "IOWriteBandwidthMax",
    }.ToFrozenDictionary(StringComparer.Ordinal);

    public static bool HasSection(string section) => _sections.ContainsKey(section);

    /// <summary>True if blanks divide the setting's line into several values.</summary>
    public static bool IsList(string name) => _lists.Contains(name);

    /// <summary>True if the setting's line is a command, as <see cref="ExecLine"/> reads it.</summary>
    public static bool IsCommand(string name) => _commands.Contains(name);

    /// <summary>True if the setting takes its whole line, in which a backslash begins an escape of C.</summary>
    public static bool HasEscapes(string name) => _withEscapes.Contains(name);

    /// <summary>Returns the problem with the name in systemd's words, or null.</summary>
    public static string? Problem(UnitOption option)
    {
        if (option.Section.StartsWith("X-", StringComparison.Ordinal) || option.Name.StartsWith("X-", StringComparison.Ordinal))
        {
            return null;
        }

        return !_sections.TryGetValue(option.Section, out var names) ? $"Unknown section '{option.Section}'. Ignoring."
            : names.Contains(option.Name) ? null
            : $"Unknown key '{option.Name}' in section [{option.Section}], ignoring.";
    }

    /// <summary>True if a systemd version after 252 may know the setting.</summary>
    public static bool IsOfLaterSystemd(UnitOption option) => _later.Contains(option.Name) || _later.Contains($"{option.Name}={option.Value}");

    /// <summary>Returns a warning if a newer systemd ignores the setting, or null.</summary>
    public static string? Removal(UnitOption option) =>
        HasSection(option.Section) && _removed.TryGetValue(option.Name, out string? successor)
            ? $"newer versions of systemd ignore {option.Name}=, use {successor}="
            : null;

    /// <summary>Returns the usual section that has this setting, or null.</summary>
    public static string? HomeOf(string name) =>
        ((string[])["Service", "Unit", "Install"]).FirstOrDefault(section => _sections[section].Contains(name));

    /// <summary>True if any section has this name, or a similar one.</summary>
    public static bool Resembles(string name) => Spelling.Nearest(name, _names) is not null;

    /// <summary>Suggests a correction for an unknown setting.</summary>
    public static string Advise(UnitOption option)
    {
        if (!_sections.TryGetValue(option.Section, out var names))
        {
            return $"unknown section [{option.Section}]{(Spelling.Nearest(option.Section, [.. _sections.Keys, "X-Fleet"]) is { } section ? $", did you mean [{section}]?" : "")}";
        }

        var candidates = names.Concat(_later.Where(later => !later.Contains('=', StringComparison.Ordinal)));
        return HomeOf(option.Name) is { } home
            ? $"{option.Name}= belongs into [{home}], not into [{option.Section}]"
            : $"unknown setting {option.Name}={(Spelling.Nearest(option.Name, candidates) is { } name ? $", did you mean {name}=?" : "")}";
    }

    private static string Conditions()
    {
        const string kinds = """
            PathExists PathExistsGlob PathIsDirectory PathIsSymbolicLink PathIsMountPoint PathIsReadWrite PathIsEncrypted DirectoryNotEmpty FileNotEmpty
            FileIsExecutable NeedsUpdate FirstBoot KernelCommandLine KernelVersion Architecture Firmware Virtualization Security Capability Credential Host ACPower Memory
            CPUFeature CPUs Environment User Group ControlGroupController OSRelease MemoryPressure CPUPressure IOPressure
            """;
        return string.Join(' ', Split(kinds).SelectMany(kind => (string[])[$"Condition{kind}", $"Assert{kind}"]));
    }

    private static string LaterActions()
    {
        string[] settings = Split("FailureAction SuccessAction StartLimitAction JobTimeoutAction");
        string[] actions = Split("soft-reboot soft-reboot-force kexec kexec-force halt halt-force halt-immediate");
        return string.Join(' ', settings.SelectMany(setting => actions.Select(action => $"{setting}={action}")));
    }

    private static FrozenSet<string> Words(params string[] lists) => lists.SelectMany(Split).ToFrozenSet(StringComparer.Ordinal);

    private static string[] Split(string list) => list.Split((char[])[' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
}
