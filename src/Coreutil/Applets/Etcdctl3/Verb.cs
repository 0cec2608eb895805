using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>A command that does something, unlike a group of commands.</summary>
internal sealed class Verb : Command
{
    private readonly Func<Call, Task> _run;
    private readonly string[] _usage;

    /// <param name="usage">Also decides how many arguments it takes, as in <c>KEY [END]</c> or <c>NAME [COMMAND...]</c>.</param>
    public Verb(string name, string usage, string description, Func<Call, Task> run)
        : base(name, description)
    {
        _run = run;
        _usage = usage.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Add(new Argument<string[]>("words") { HelpName = usage });
    }

    /// <summary>A command of upstream etcdctl that is not built. It is declared, so that etcdctl hands it over, and it fails.</summary>
    public static Verb Missing(string name, string remedy) =>
        new(name, "[...]", "", _ => throw new Failure($"coreutil has no command {name}: {remedy}"));

    public void CheckCount(int words)
    {
        int least = _usage.Count(word => word[0] != '[');
        bool isOpen = _usage is [.., var last] && last.EndsWith("...]", StringComparison.Ordinal);
        if (words < least || (words > _usage.Length && !isOpen))
        {
            throw Failure.BadArguments($"{Name} takes {(_usage is [] ? "no arguments" : string.Join(' ', _usage))}");
        }
    }

    /// <summary>Turns each failure into the message and the exit code of upstream etcdctl.</summary>
    public async Task<int> RunAsync(AppletContext context, Given given, CancellationToken cancel)
    {
        try
        {
            CheckCount(given.Words.Length);
            using var call = new Call(context, given, cancel);
            await _run(call);
            return ExitCode.Success;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // The exit code of a daemon that stops is 0, which would report a backup that was not made.
            return ExitCode.Interrupted;
        }
        catch (IOException closed) when (closed.HResult == LibC.BrokenPipe)
        {
            return Failure.BrokenPipe;
        }
        catch (Exception failure) when (Failure.CodeOf(failure) is { } code)
        {
            context.Error.WriteLine($"Error: {failure.Reason()}");
            return code;
        }
    }
}
