using System.Collections;
using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Core.Portable;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>The process around an applet: its streams, its environment, and the <see cref="StopSignals"/>.</summary>
public static class ProcessContext
{
    public static async Task<int> RunAsync(Func<AppletContext, CancellationToken, Task<int>> run)
    {
        using var stopping = new StopSignals();
        using var collecting = IdleCollector.Start(TimeProvider.System);
        var context = WithProgress(Create());
        EnsureHome();
        try
        {
            int exitCode = await run(context, stopping.Token);
            if (exitCode is not (ExitCode.Success or ExitCode.Interrupted))
            {
                await NameMissingFilesAsync(context);
            }

            return exitCode;
        }
        catch (OperationCanceledException) when (stopping.Token.IsCancellationRequested)
        {
            return ExitCode.Success;
        }
#pragma warning disable CA1031 // Report any unexpected failure of an applet as one line with exit code 1.
        catch (Exception unforeseen)
#pragma warning restore CA1031
        {
            await context.Error.WriteLineAsync($"{Path.GetFileName(context.InvokedAs)}: {unforeseen.Reason()}");
            await NameMissingFilesAsync(context);
            if (context.Variable("COREUTIL_DEBUG") is not null)
            {
                await context.Error.WriteLineAsync(unforeseen.ToString());
            }

            return ExitCode.Failure;
        }
        finally
        {
            await context.Out.FlushAsync(CancellationToken.None);
            await context.Error.FlushAsync(CancellationToken.None);
        }
    }

    private static async Task NameMissingFilesAsync(AppletContext context)
    {
        if (KernelFiles.DescribeMissing() is { } missing)
        {
            await context.Error.WriteLineAsync($"{Path.GetFileName(context.InvokedAs)}: {missing}");
        }
    }

    private static AppletContext Create()
    {
        var context = new AppletContext
        {
            Out = StandardStreams.OpenOutput(),
            Error = StandardStreams.OpenError(),
            In = new StreamReader(StandardStreams.OpenInput(), StandardStreams.Utf8, detectEncodingFromByteOrderMarks: false),
            IsInputTerminal = StandardStreams.IsInputTerminal,
            OpenBytes = () => (StandardStreams.OpenInput(), StandardStreams.OpenOutputBytes()),
            OpenCheckedOutput = StandardStreams.OpenCheckedOutput,
            InvokedAs = Environment.GetCommandLineArgs()[0],
            ExecutablePath = Environment.ProcessPath ?? (ClientBuild.IsOn ? "fleetctl" : "/proc/self/exe"),
            Environment = Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
                .ToImmutableDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "", StringComparer.Ordinal),
        };
        return context with { OutTerminal = Terminal.Find(1, context.Variable), ErrorTerminal = Terminal.Find(2, context.Variable) };
    }

    private static AppletContext WithProgress(AppletContext context)
    {
        if (context.ErrorTerminal is not { CanRedraw: true } terminal)
        {
            return context;
        }

        var progress = new ProgressLine(context.Error, terminal.Columns, context.Time);
        return context with { Progress = progress, Out = progress.Guard(context.Out), Error = progress.Guard(context.Error) };
    }

    /// <summary>
    /// The TLS library of .NET fails for a user without a home directory, such as a dynamic user of systemd. The rest of .NET uses / for such a user.
    /// </summary>
    private static void EnsureHome()
    {
        if (Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify) == "/")
        {
            Environment.SetEnvironmentVariable("HOME", "/");
        }
    }
}
