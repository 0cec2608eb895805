using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Confd.Resources;

/// <summary>The result of processing one resource.</summary>
internal enum RunOutcome
{
    InSync,

    /// <summary>The file differs, but this run must not change it.</summary>
    Pending,
    Replaced,

    /// <summary>The file waits for <see cref="Trials"/>.</summary>
    Held,
}

/// <summary>
/// Processes one resource in the order of confd.md §3: fetch, render, stage, compare, check, replace. <see cref="Batch"/> runs the reload command.
/// </summary>
/// <param name="settings">The general settings.</param>
/// <param name="backend">The source of the keys.</param>
/// <param name="log">The log.</param>
/// <param name="time">The clock for templates and timeouts.</param>
/// <param name="diff">Receives the changes that a dry run would make. Null: do not show them.</param>
internal sealed class ResourceRun(ConfdSettings settings, IBackend backend, ILogger log, TimeProvider time, TextWriter? diff = null)
{
    private const int MostRememberedWarnings = 10_000;

    private readonly ConcurrentDictionary<string, bool> _warnings = new(StringComparer.Ordinal);
    private object _pass = new();

    /// <summary>The resources that follow get no keys that were read before this call.</summary>
    public void BeginPass() => _pass = new object();

    /// <summary>
    /// Processes the resource. It may throw <see cref="ConfdException"/> or <see cref="TemplateException"/>. The destination is never left incomplete.
    /// </summary>
    /// <param name="configured">The resource as configured in its file.</param>
    /// <param name="onReplacing">Called just before the destination is replaced.</param>
    /// <param name="onHeld">Receives the file if the outcome is <see cref="RunOutcome.Held"/>.</param>
    /// <param name="cancel">Cancels the work and running commands.</param>
    public async Task<RunOutcome> RunAsync(ResourceFile configured, Action onReplacing, Action<Candidate> onHeld, CancellationToken cancel)
    {
        log.LoadingResource(configured.Path);
        var resource = configured.FollowsLinks ? configured with { Destination = TargetOf(configured.Destination) } : configured;
        UndoInterruptedTrial(configured);
        var existing = FileOwner.IsFile(resource.Destination) ? File.GetUnixFileMode(resource.Destination) : FileModes.Default;
        var mode = resource.Mode.Length > 0 ? FileModes.Parse(resource.Mode) : existing;
        var owner = FileOwner.Resolve(
            resource.Owner, resource.Group,
            unknown => WarnOnce($"{resource.Path}: {unknown}, so an existing file keeps its own, and a new one gets that of confd"),
            FileOwner.Of(resource.Destination));
        if (resource.Destination.Length == 0)
        {
            WarnOnce($"{resource.Path}: no dest: add a line such as dest = \"/etc/app.conf\" below [template]");
        }

        byte[] content = await RenderAsync(resource, cancel);
        OutputFormats.Check(resource, content);
        if (resource.CreatesDirectories && !TryMakeDirectory(resource.Destination))
        {
            return await TellPendingAsync(resource, content);
        }

        using var staged = StagedFile.Write(resource.Destination, content, mode, owner, settings.KeepsStagedFiles);
        if (settings.KeepsStagedFiles)
        {
            log.KeepingStagedFile(staged.Path);
        }

        log.Comparing(resource.Destination);
        bool isSame = FileComparison.IsSame(resource.Destination, content, mode, owner, staged, log);
        if (settings.IsDryRun)
        {
            return isSame ? Unchanged(resource, isDryRun: true) : await TellPendingAsync(resource, content);
        }

        if (!isSame && await CheckStagedAsync(resource, staged, cancel) is { } check)
        {
            onHeld(new()
            {
                Resource = configured,
                Destination = resource.Destination,
                Content = content,
                Mode = mode,
                Owner = owner,
                Check = check,
            });
            return RunOutcome.Held;
        }

        bool isReplaced = !isSame && Replace(resource, staged, mode, owner, onReplacing);
        WarnOfUnsetProperties(resource, mode, owner);
        return isReplaced ? RunOutcome.Replaced : Unchanged(resource, isDryRun: false);
    }

    /// <summary>Returns the directory in which a run has renamed the file.</summary>
    public static string DirectoryOf(ResourceFile resource) => Path.GetDirectoryName(Path.GetFullPath(FileOf(resource)))!;

    /// <summary>Returns the file that a run replaces.</summary>
    public static string FileOf(ResourceFile resource) => resource.FollowsLinks && File.Exists(resource.Destination)
        ? TargetOf(Path.GetFullPath(resource.Destination))
        : resource.Destination;

    /// <summary>Takes back a file that was on trial when a confd ended.</summary>
    public void UndoInterruptedTrial(ResourceFile resource)
    {
        if (!settings.IsDryRun && TrialFile.UndoInterrupted(FileOf(resource)))
        {
            log.TrialUndone(resource.Destination);
        }
    }

    /// <inheritdoc cref="IBackend.HideSecrets"/>
    public string HideSecrets(string message) => backend.HideSecrets(message);

    /// <summary>Runs a reload command and returns its failure, or null.</summary>
    public Task<string?> ReloadAsync(string command, TimeSpan? timeout, CancellationToken cancel) =>
        ExecuteAsync(command, timeout ?? settings.ReloadTimeout, isLastTry: true, cancel);

    /// <summary>Runs a check command and returns its failure, or null. Only the output of the last try is logged as an error.</summary>
    public async Task<string?> CheckAsync(ResourceFile resource, string command, bool isLastTry, CancellationToken cancel) =>
        await ExecuteAsync(command, resource.CheckTimeout ?? settings.CheckTimeout, isLastTry, cancel) is { } failure
            ? $"Config check failed: {failure}"
            : null;

    private RunOutcome Unchanged(ResourceFile resource, bool isDryRun)
    {
        // Upstream confd logs this for every resource, whether it differs or not.
        if (isDryRun)
        {
            log.NothingModified(resource.Destination);
        }
        else
        {
            log.InSync(resource.Destination);
        }

        return RunOutcome.InSync;
    }

    private async Task<RunOutcome> TellPendingAsync(ResourceFile resource, byte[] content)
    {
        log.NothingModified(resource.Destination);
        if (diff is not null)
        {
            string before = FileOwner.IsFile(resource.Destination) ? await File.ReadAllTextAsync(resource.Destination) : "";
            string oldName = FileOwner.IsFile(resource.Destination) ? resource.Destination : "/dev/null";
            string after = System.Text.Encoding.UTF8.GetString(content);
            string changes = UnifiedDiff.Create(oldName, before, resource.Destination, after, settings.DiffContext);
            await diff.WriteAsync(settings.ColorsDiff ? UnifiedDiff.Color(changes) : changes);
        }

        return RunOutcome.Pending;
    }

    /// <summary>Creates the directory of the destination. Returns false if it is missing and this run must not change anything.</summary>
    private bool TryMakeDirectory(string destination)
    {
        if (Path.GetDirectoryName(destination) is not { Length: > 0 } directory || Directory.Exists(directory))
        {
            return true;
        }

        if (settings.IsDryRun)
        {
            return false;
        }

        try
        {
            Directory.CreateDirectory(directory);
            return true;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"mkdir {directory}: {refused.Reason()}", refused);
        }
    }

    private static string TargetOf(string destination)
    {
        try
        {
            return File.ResolveLinkTarget(destination, returnFinalTarget: true)?.FullName ?? destination;
        }
        catch (IOException loop)
        {
            throw new ConfdException($"readlink {destination}: {loop.Message}", loop);
        }
    }

    private async Task<byte[]> RenderAsync(ResourceFile resource, CancellationToken cancel)
    {
        log.RetrievingKeys();
        log.PrefixSet(resource.Prefix);
        var pairs = await ReadKeysAsync(resource, cancel);
        var keys = KeyMap.Create(pairs, resource.Prefix);
        log.UsingTemplate(resource.TemplatePath);
        if (Directory.Exists(resource.TemplatePath))
        {
            throw new ConfdException($"Unable to process template {resource.TemplatePath}, read {resource.TemplatePath}: is a directory");
        }

        if (!File.Exists(resource.TemplatePath) && !Permission.Hides(resource.TemplatePath))
        {
            throw new ConfdException($"Missing template: {resource.TemplatePath}");
        }

        log.CompilingTemplate(resource.TemplatePath);
        var host = new HostView(name => settings.Environment.GetValueOrDefault(name), time, LookUpServices);
        var functions = FunctionSet.Create(keys, host, settings.IsForkForm, warning => WarnOnce($"{resource.TemplatePath}: {warning}"));
        return TemplateFile.Parse(resource.TemplatePath, functions, resource.Delimiters, settings).Execute(Value.Missing);
    }

    /// <summary>Looks up SRV records. Templates are synchronous, so the rendering thread waits for the lookup.</summary>
    private ImmutableArray<SrvRecord> LookUpServices(string name)
    {
        try
        {
            return SrvResolver.OfSystem(time).LookUpAsync(name, CancellationToken.None).GetAwaiter().GetResult();
        }
        catch (Exception none) when (none is SrvLookupException or FormatException)
        {
            // Upstream confd also ignores the failure, and templates rely on the empty list.
            return [];
        }
    }

    private async Task<IReadOnlyList<KeyValuePair<string, string>>> ReadKeysAsync(ResourceFile resource, CancellationToken cancel)
    {
        using var late = TimeLimit.Start(settings.BackendTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        try
        {
            var request = new KeyRequest(resource.Keys, resource.IsOptional) { Pass = _pass };
            return await (resource.OwnBackend ?? backend).GetValuesAsync(request, limit.Token);
        }
        catch (OperationCanceledException) when (late.IsCancellationRequested && !cancel.IsCancellationRequested)
        {
            string timeout = GoDuration.Format(settings.BackendTimeout.GetValueOrDefault());
            throw new ConfdException($"{resource.Path}: the backend did not answer within the backend-timeout {timeout}")
            {
                MayPass = true,
            };
        }
    }

    public void WarnOfUnsetProperties(ResourceFile resource, UnixFileMode mode, FileOwner owner)
    {
        if (FileOwner.Of(resource.Destination) is not { } actual)
        {
            return;
        }

        string subject = $"{resource.Path}: {resource.Destination}";
        bool lacksUser = resource.Owner is not null && actual.User != owner.User;
        bool lacksGroup = resource.Group is not null && actual.Group != owner.Group;
        if (lacksUser || lacksGroup)
        {
            WarnOnce($"{subject} belongs to {actual}, because confd may not give it to the owner {owner} (chown needs root)");
        }

        var actualMode = File.GetUnixFileMode(resource.Destination);
        if (resource.Mode.Length > 0 && actualMode != mode)
        {
            WarnOnce($"{subject} has the mode {FileModes.Describe(actualMode)}, because confd cannot set {FileModes.Describe(mode)}");
        }
    }

    /// <summary>A watch may run a resource many times in a minute, and the cause stays the same.</summary>
    private void WarnOnce(string warning)
    {
        // A warning may name a field of a value, and a watch may see new ones without end.
        if (_warnings.Count >= MostRememberedWarnings)
        {
            _warnings.Clear();
        }

        if (_warnings.TryAdd(warning, true))
        {
            log.Warn(HideSecrets(warning));
        }
    }

    /// <summary>Returns false if the destination turns out to stay as it is, so that no reload is needed.</summary>
    private bool Replace(ResourceFile resource, StagedFile staged, UnixFileMode mode, FileOwner owner, Action onReplacing)
    {
        // The check command may have edited the file, for example to format it.
        if (IsChecked(resource) && File.Exists(staged.Path) && IsInstalled(resource.Destination, staged, mode, owner))
        {
            return false;
        }

        onReplacing();
        log.Overwriting(resource.Destination);
        var replacement = staged.Replace(mode, owner, resource.Backups);
        if (replacement != Replacement.Renamed)
        {
            log.RenameFailed();
        }

        return replacement != Replacement.LeftAsItWas;
    }

    private static bool IsInstalled(string destination, StagedFile staged, UnixFileMode mode, FileOwner owner) =>
        File.Exists(destination)
        && FileComparison.IsSame(destination, File.ReadAllBytes(staged.Path), mode, owner, staged, NullLogger.Instance);

    private bool IsChecked(ResourceFile resource) => !settings.IsSyncOnly && resource.CheckCommand.Length > 0;

    /// <summary>Runs the check command. The command itself is a template, where <c>{{.src}}</c> is the staged file.</summary>
    /// <returns>The command if it has failed without seeing the staged file. Null if the file may be installed.</returns>
    /// <exception cref="ConfdException">The command has refused the staged file.</exception>
    private async Task<string?> CheckStagedAsync(ResourceFile resource, StagedFile staged, CancellationToken cancel)
    {
        log.OutOfSync(resource.Destination);
        staged.Complete();
        if (!IsChecked(resource))
        {
            return null;
        }

        try
        {
            string? destination = settings.IsForkForm ? resource.Destination : null;
            string command = CommandTemplate.Fill("checkcmd", resource.CheckCommand, staged.Path, destination);
            bool seesFile = !CommandTemplate.IgnoresSource(resource.CheckCommand, destination);
            if (await CheckAsync(resource, command, isLastTry: seesFile, cancel) is not { } failure)
            {
                return null;
            }

            return seesFile ? throw new ConfdException(failure) : command;
        }
        catch (TemplateException bad)
        {
            throw new ConfdException($"Config check failed: {bad.Message}", bad);
        }
    }

    private async Task<string?> ExecuteAsync(string command, TimeSpan? timeout, bool isLastTry, CancellationToken cancel)
    {
        log.RunningCommand(command);
        var variables = settings.CommandPath is { } path ? settings.Environment.SetItem("PATH", path) : settings.Environment;
        var result = await ShellCommand.RunAsync(command, variables, timeout ?? settings.CommandTimeout, time, cancel);
        string output = GoQuote.Quote(HideSecrets(result.Output));
        if (result.Failure is null)
        {
            log.CommandOutput(output);
        }
        else if (isLastTry)
        {
            log.FailedCommandOutput(output);
        }
        else
        {
            log.CheckFailedAtFirst(result.Failure, output);
        }

        return result.Failure;
    }
}
