using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Units;

/// <summary>The circumstances under which a command runs.</summary>
public sealed record CommandCircumstances
{
    public required string InvocationId { get; init; }

    public int? MainPid { get; init; }

    /// <summary>True if the command belongs to the start of the service. Only such commands read the credentials. Later commands find them.</summary>
    public bool IsStart { get; init; }

    /// <summary>The result of the service so far. Set for the commands of ExecStop= and ExecStopPost=.</summary>
    public ServiceResult? Result { get; init; }

    public ProcessExit? MainExit { get; init; }

    /// <summary>The service whose end may have started this one (OnFailure=, OnSuccess=). Set for commands that start a service.</summary>
    public ProcessUnit? Monitored { get; init; }

    /// <summary>The value of NOTIFY_SOCKET. Null if unitd ignores all notifications of the service.</summary>
    public string? NotifySocket { get; init; }

    /// <summary>The longest time between two watchdog notifications. Set for a main process with a watchdog.</summary>
    public TimeSpan? Watchdog { get; init; }

    public ImmutableArray<string> DescriptorNames { get; init; } = [];

    /// <summary>The files through which the process joins its cgroups.</summary>
    public ImmutableArray<string> ControlGroupFiles { get; init; } = [];

    /// <summary>The path of the service's own network, if it has one.</summary>
    public string? Network { get; init; }

    /// <summary>The directory with the service's own /tmp and /var/tmp, if it has them.</summary>
    public string PrivateDirectory { get; init; } = "";

    /// <summary>Gets a message for each line of an environment file that is ignored or misleading.</summary>
    public Action<string>? Remark { get; init; }
}

/// <summary>Converts a command of a unit file to the spec that the executor applies.</summary>
public sealed class CommandSpecs(string stateDirectory, ImmutableArray<KeyValuePair<string, string>> baseEnvironment, ResourceLimit? openFiles = null)
{
    /// <summary>Larger than any environment that the kernel accepts for a command.</summary>
    private const int LargestEnvironmentFile = 8 * 1024 * 1024;

    private static readonly UserDatabase _users = new();

    private readonly DynamicUsers _dynamicUsers = new(Path.Combine(stateDirectory, "users"), _users);

    /// <exception cref="IOException">A mandatory environment file is missing.</exception>
    public ExecSpec SpecOf(ServiceCommand command, ServiceContext context, CommandCircumstances circumstances)
    {
        var (user, environment) = ReadUserAndEnvironment(context, circumstances);
        var words = command.IsLiteral ? command.Words : [command.Words[0], .. ExecLine.Substitute(command.Words.Skip(1), environment)];
        uint? group = context.Group is { } groupName ? _users.TryFindGroup(groupName) : null;
        bool keepsUser = command.IsPrivileged || command.KeepsUser;
        return new ExecSpec
        {
            Path = command.Path,
            Arguments = words,
            Environment = [.. environment.Select(pair => $"{pair.Key}={pair.Value}")],
            OwnPidVariables =
            [
                "SYSTEMD_EXEC_PID",
                .. circumstances.DescriptorNames.Length > 0 ? (string[])["LISTEN_PID"] : [],
                .. circumstances.Watchdog is not null ? (string[])["WATCHDOG_PID"] : [],
            ],
            Descriptors = circumstances.DescriptorNames.Length,
            IsInputSocket = context.IsInputSocket && circumstances.DescriptorNames.Length > 0,
            ControlGroups = circumstances.ControlGroupFiles,
            Directories = [.. ServiceDirectories.SpecsOf(context, user?.Id, group ?? user?.GroupId), .. ServiceDirectories.PrivateOf(context, circumstances.PrivateDirectory, user?.Id)],
            Links = [.. context.Directories.SelectMany(kind => kind.Links)],
            Network = circumstances.Network,
            Sandbox = command.IsPrivileged ? null
                : ServiceDirectories.SandboxOf(context, circumstances.PrivateDirectory, circumstances.NotifySocket),
            Credentials = !circumstances.IsStart ? [] : [.. context.Credentials.Select(credential => credential with { User = user?.Id })],
            WorkingDirectory = context.WorkingDirectory == "~" ? user?.Home : context.WorkingDirectory,
            IsWorkingDirectoryOptional = context.IsWorkingDirectoryOptional,
            StaysInGroup = context.StaysInGroup,
            User = keepsUser ? null : user?.Id,
            Group = keepsUser ? null : group ?? user?.GroupId,
            SupplementaryGroups =
                [.. user is null ? [] : _users.GroupsOf(user.Name), .. context.SupplementaryGroups.Select(_users.TryFindGroup).OfType<uint>()],
            FileMask = context.FileMask,
            Nice = context.Nice,
            OomScoreAdjust = context.OomScoreAdjust,
            Limits = openFiles is null || context.Limits.Any(limit => limit.Resource == openFiles.Resource) ? context.Limits : [openFiles, .. context.Limits],
            Input = context.Input,
            Output = context.Output,
            Error = context.Error,
            IgnoresSigpipe = context.IgnoresSigpipe,
            Refusal = keepsUser ? null
                : context.User is { } wanted && user is null ? new(ExitCodeNames.User, $"user {wanted} does not exist")
                : context.SupplementaryGroups.FirstOrDefault(unknown => _users.TryFindGroup(unknown) is null) is { } missing ? new(ExitCodeNames.Group, $"group {missing} does not exist")
                : context.Group is { } wantedGroup && group is null ? new(ExitCodeNames.Group, $"group {wantedGroup} does not exist")
                : null,
        };
    }

    /// <exception cref="IOException">A mandatory environment file is missing.</exception>
    public Dictionary<string, string> EnvironmentOf(ServiceContext context, string invocationId) =>
        ReadUserAndEnvironment(context, new() { InvocationId = invocationId }).Environment;

    /// <summary>Frees the dynamic user of a service that is down.</summary>
    public void Release(ServiceContext context)
    {
        if (context.DynamicUser is { } name)
        {
            _dynamicUsers.Release(name);
        }
    }

    private (UserEntry? User, Dictionary<string, string> Environment) ReadUserAndEnvironment(
        ServiceContext context, CommandCircumstances circumstances)
    {
        var environment = ReadEnvironment(context, circumstances);
        var user = context.DynamicUser is { } dynamic
            ? _dynamicUsers.FindOrMake(dynamic, [.. context.Directories.SelectMany(kind => kind.Paths)])
            : context.User is { } name ? _users.TryFindUser(name) : null;
        (string, string)[] ofUser =
            user is null ? [] : [("USER", user.Name), ("LOGNAME", user.Name), ("HOME", user.Home), ("SHELL", user.Shell)];
        foreach (var (variable, value) in ofUser)
        {
            // Do not set SHELL for a user who cannot log in, and do not set HOME if it is the root directory.
            if (!(variable == "SHELL" && Path.GetFileName(value) is "nologin" or "false" or "true")
                && !(variable == "HOME" && value is "/" or ""))
            {
                environment.TryAdd(variable, value);
            }
        }

        foreach (string unset in context.UnsetEnvironment)
        {
            string[] pair = unset.Split('=', 2);
            if (pair.Length == 1 || environment.GetValueOrDefault(pair[0]) == pair[1])
            {
                environment.Remove(pair[0]);
            }
        }

        return (user, environment);
    }

    private Dictionary<string, string> ReadEnvironment(ServiceContext context, CommandCircumstances circumstances)
    {
        var environment = new Dictionary<string, string>(baseEnvironment, StringComparer.Ordinal) { ["INVOCATION_ID"] = circumstances.InvocationId };
        if (circumstances.MainPid is { } main)
        {
            environment["MAINPID"] = main.ToString(CultureInfo.InvariantCulture);
        }

        if (circumstances.Result is { } result)
        {
            AddEnd(environment, "", result, circumstances.MainExit);
        }
        else if (circumstances.Monitored is { } monitored)
        {
            AddEnd(environment, "MONITOR_", monitored.Result, monitored.MainExit);
            environment["MONITOR_UNIT"] = monitored.Name;
            if (monitored.Invocation.Length > 0)
            {
                environment["MONITOR_INVOCATION_ID"] = monitored.Invocation;
            }
        }

        if (circumstances.NotifySocket is { } socket)
        {
            environment["NOTIFY_SOCKET"] = socket;
        }

        if (circumstances.Watchdog is { } watchdog)
        {
            environment["WATCHDOG_USEC"] = ((long)watchdog.TotalMicroseconds).ToString(CultureInfo.InvariantCulture);
        }

        if (circumstances.DescriptorNames.Length > 0)
        {
            environment["LISTEN_FDS"] = circumstances.DescriptorNames.Length.ToString(CultureInfo.InvariantCulture);
            environment["LISTEN_FDNAMES"] = string.Join(':', circumstances.DescriptorNames);
        }

        foreach (var directories in context.Directories)
        {
            environment[directories.Kind.Variable] = string.Join(':', directories.Paths);
        }

        if (context.Credentials is [var first, ..])
        {
            environment["CREDENTIALS_DIRECTORY"] = Path.GetDirectoryName(first.Path)!;
        }

        foreach (string passed in context.PassedEnvironment)
        {
            if (Environment.GetEnvironmentVariable(passed) is { } value)
            {
                environment[passed] = value;
            }
        }

        foreach (var (name, value) in context.Environment.Concat(ReadFiles(context, circumstances.Remark)))
        {
            environment[name] = value;
        }

        return environment;
    }

    private static void AddEnd(Dictionary<string, string> environment, string prefix, ServiceResult result, ProcessExit? mainExit)
    {
        environment[$"{prefix}SERVICE_RESULT"] = ServiceNames.Result(result);
        if (mainExit is { } exit)
        {
            (environment[$"{prefix}EXIT_CODE"], environment[$"{prefix}EXIT_STATUS"]) = (exit.CodeText, exit.StatusText);
        }
    }

    private static IEnumerable<KeyValuePair<string, string>> ReadFiles(ServiceContext context, Action<string>? remark) =>
        context.EnvironmentFiles.SelectMany(Find).SelectMany(path =>
        {
            var file = Read(path);
            if (file.Warning is { } warning)
            {
                remark?.Invoke(warning);
            }

            return EnvironmentText.ParseFile(file.Text, Tell, note: Tell);

            void Tell(int line, string what) => remark?.Invoke($"{path}:{line}: {what}");
        });

    private static TextFile Read(string path)
    {
        byte[] bytes = SmallFile.TryRead(path, LargestEnvironmentFile + 1, content => content.ToArray())
            ?? throw new EnvironmentFileException(path, new IOException(Marshal.GetLastPInvokeErrorMessage()));
        if (bytes.Length > LargestEnvironmentFile)
        {
            throw new EnvironmentFileException(path, new IOException($"it is longer than {LargestEnvironmentFile} bytes"));
        }

        return TextFile.LacksMark(bytes)
            ? throw new EnvironmentFileException(path, new IOException(TextFile.MissingMark))
            : TextFile.Decode(bytes, path);
    }

    /// <summary>
    /// Returns the file, or all files that match a pattern in the last part of the path, sorted by name. A mandatory pattern must match at least one file.
    /// </summary>
    private static IEnumerable<string> Find(EnvironmentFileReference file)
    {
        if (file.Path.AsSpan().IndexOfAny("*?[") < 0)
        {
            return !file.IsOptional || File.Exists(file.Path) ? [file.Path] : [];
        }

        string[] found = HostPaths.Matching(file.Path);
        return found.Length > 0 || file.IsOptional ? found : throw new EnvironmentFileException(file.Path, new FileNotFoundException());
    }
}
