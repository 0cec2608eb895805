using System.Collections.Immutable;
using System.Security.Cryptography;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>The result of processing one resource.</summary>
internal enum RunOutcome
{
    InSync,

    /// <summary>The file differs, but this run must not change it.</summary>
    Pending,
    Replaced,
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
    private object _pass = new();

    /// <summary>The resources that follow get no keys that were read before this call.</summary>
    public void BeginPass() => _pass = new object();

    /// <summary>
    /// Processes the resource. It may throw <see cref="ConfdException"/> or <see cref="TemplateException"/>. The destination is never left incomplete.
    /// </summary>
    /// <param name="configured">The resource as configured in its file.</param>
    /// <param name="onReplacing">Called just before the destination is replaced.</param>
    /// <param name="cancel">Cancels the work and running commands.</param>
    public async Task<RunOutcome> RunAsync(ResourceFile configured, Action onReplacing, CancellationToken cancel)
    {
        log.LoadingResource(configured.Path);
        var resource = configured.FollowsLinks ? configured with { Destination = TargetOf(configured.Destination) } : configured;
        var existing = FileOwner.IsFile(resource.Destination) ? File.GetUnixFileMode(resource.Destination) : FileModes.Default;
        var mode = resource.Mode.Length > 0 ? FileModes.Parse(resource.Mode) : existing;
        var owner = FileOwner.Resolve(resource.Owner, resource.Group);
        byte[] content = await RenderAsync(resource, cancel);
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
        bool isSame = IsSame(resource.Destination, content, mode, owner);
        if (settings.IsDryRun)
        {
            return isSame ? Unchanged(resource, isDryRun: true) : await TellPendingAsync(resource, content);
        }

        if (isSame)
        {
            return Unchanged(resource, isDryRun: false);
        }

        log.OutOfSync(resource.Destination);
        await ReplaceAsync(resource, staged, mode, owner, onReplacing, cancel);
        return RunOutcome.Replaced;
    }

    /// <summary>Runs a reload command and returns its failure, or null.</summary>
    public Task<string?> ReloadAsync(string command, TimeSpan? timeout, CancellationToken cancel) => ExecuteAsync(command, timeout, cancel);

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
            await diff.WriteAsync(UnifiedDiff.Create(
                FileOwner.IsFile(resource.Destination) ? resource.Destination : "/dev/null", before, resource.Destination, System.Text.Encoding.UTF8.GetString(content)));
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
        var pairs = await backend.GetValuesAsync(new KeyRequest(resource.Keys, resource.IsOptional) { Pass = _pass }, cancel);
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
        var functions = FunctionSet.Create(keys, host, settings.IsForkForm);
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

    /// <summary>Compares the file with its new content, mode and owner, and logs each difference. A file that cannot be read counts as different.</summary>
    private bool IsSame(string destination, byte[] content, UnixFileMode mode, FileOwner owner)
    {
        if (!File.Exists(destination) || FileOwner.Of(destination) is not { } actual)
        {
            return false;
        }

        bool isSame = true;
        if (actual.User != owner.User)
        {
            log.DifferentUser(destination, actual.User, owner.User);
            isSame = false;
        }

        if (actual.Group != owner.Group)
        {
            log.DifferentGroup(destination, actual.Group, owner.Group);
            isSame = false;
        }

        var actualMode = File.GetUnixFileMode(destination);
        if (actualMode != mode)
        {
            log.DifferentMode(destination, FileModes.Describe(actualMode), FileModes.Describe(mode));
            isSame = false;
        }

        byte[] present = File.ReadAllBytes(destination);
        if (!present.AsSpan().SequenceEqual(content))
        {
            var (found, wanted) = (Sum(present), Sum(content));
            log.DifferentContent(destination, found, wanted);
            isSame = false;
        }

        return isSame;
    }

#pragma warning disable CA5351 // The sum only identifies the content in the log, as in upstream confd. It protects nothing.
    private static string Sum(byte[] content) => Convert.ToHexStringLower(MD5.HashData(content));
#pragma warning restore CA5351

    private async Task ReplaceAsync(ResourceFile resource, StagedFile staged, UnixFileMode mode, FileOwner owner, Action onReplacing, CancellationToken cancel)
    {
        staged.Complete();
        if (!settings.IsSyncOnly && resource.CheckCommand.Length > 0)
        {
            await CheckAsync(resource, staged, cancel);
        }

        onReplacing();
        log.Overwriting(resource.Destination);
        if (staged.Replace(mode, owner, resource.Backups))
        {
            log.RenameFailed();
        }
    }

    /// <summary>Runs the check command. The command itself is a template, where <c>{{.src}}</c> is the staged file.</summary>
    private async Task CheckAsync(ResourceFile resource, StagedFile staged, CancellationToken cancel)
    {
        try
        {
            var data = new GoMap { ["src"] = GoText.FromUtf16(staged.Path) };
            byte[] command = Template.Parse("checkcmd", GoText.ToBytes(GoText.FromUtf16(resource.CheckCommand)), []).Execute(Value.Of(data));
            string? failure = await ExecuteAsync(System.Text.Encoding.UTF8.GetString(command), resource.CommandTimeout, cancel);
            if (failure is not null)
            {
                throw new ConfdException($"Config check failed: {failure}");
            }
        }
        catch (TemplateException bad)
        {
            throw new ConfdException($"Config check failed: {bad.Message}", bad);
        }
    }

    private async Task<string?> ExecuteAsync(string command, TimeSpan? timeout, CancellationToken cancel)
    {
        log.RunningCommand(command);
        var result = await ShellCommand.RunAsync(command, settings.Environment, timeout ?? settings.CommandTimeout, time, cancel);
        string output = GoQuote.Quote(result.Output);
        if (result.Failure is null)
        {
            log.CommandOutput(output);
        }
        else
        {
            log.FailedCommandOutput(output);
        }

        return result.Failure;
    }
}
