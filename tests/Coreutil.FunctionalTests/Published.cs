using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Coreutil.FunctionalTests;

/// <summary>Runs the published binary like an operator.</summary>
internal static class Published
{
    /// <summary>
    /// The umask of the administrator who builds the packages must not affect them. The tests get a directory without the packages for
    /// arm64 and macOS, which an earlier command can have left.
    /// </summary>
    private static readonly Lazy<Task<string>> _release = new(() => ShellAsync("""
        umask 077; ./build.sh package >&2
        rm -rf out/tested-release; cp -al out/release out/tested-release; rm -f out/tested-release/{*arm64*,fleetctl-*}
        printf %s "$PWD/out/tested-release"
        """, TimeSpan.FromMinutes(20)));

    private static readonly Lazy<Task<string>> _installation = new(async () => await ShellAsync($"""
        rm -rf out/tested-installation; packaging/install.sh {await Release} --root "$PWD/out/tested-installation" >&2
        printf %s "$PWD/out/tested-installation"
        """, TimeSpan.FromMinutes(5)));

    public static string Root { get; } = FindRoot();

    public static string Binary => Path.Combine(Programs, "coreutil");

    public static string Links => Path.Combine(Programs, "bin");

    /// <summary>The verbs test, arm64 and debian13 run the same tests with another build.</summary>
    private static string Programs => Environment.GetEnvironmentVariable("COREUTIL_PUBLISHED") ?? Path.Combine(Root, "out");

    /// <summary>The directory with the packages. The first test that needs them makes them.</summary>
    public static Task<string> Release => _release.Value;

    /// <summary>A root directory with only the files that install.sh has written.</summary>
    public static Task<string> Installation => _installation.Value;

    public static string Link(string applet) => Path.Combine(Links, applet);

    /// <summary>The fleetctl for macOS, or the same build for Linux.</summary>
    public static string Client(string runtime = "linux-x64") => Path.Combine(Root, "out", "client", runtime, "fleetctl");

    /// <summary>Runs a command to its end. The test fails if this takes longer than <paramref name="limit"/>.</summary>
    public static async Task<Outcome> RunAsync(
        string file, IEnumerable<string> arguments, TimeSpan? limit = null, IReadOnlyDictionary<string, string>? environment = null, string? directory = null)
    {
        using var process = Start(file, arguments, environment, directory);
        process.StandardInput.Close();
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEndAsync();
        limit ??= TimeSpan.FromSeconds(60);
        using var late = new CancellationTokenSource(limit.Value);
        try
        {
            await process.WaitForExitAsync(late.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            Assert.Fail($"{file} {string.Join(' ', arguments)} did not end in {limit}: {await output}{await error}");
        }

        return new(process.ExitCode, await output, await error);
    }

    /// <summary>Runs a shell script, and returns its standard output. The test fails if a command of the script fails.</summary>
    public static async Task<string> ShellAsync(string script, TimeSpan? limit = null) => (await RunAsync("/bin/bash", ["-ec", script], limit)).Of(script);

    /// <summary>Uses the shell's kill, because a minimal system has no other.</summary>
    public static Task<Outcome> SignalAsync(string signal, params IEnumerable<string> processIds) =>
        RunAsync("/bin/bash", ["-c", "kill -s \"$@\"", "bash", signal, .. processIds]);

    public static Process Start(
        string file, IEnumerable<string> arguments, IReadOnlyDictionary<string, string>? environment = null, string? directory = null)
    {
        // A process started by nohup, or in the background of a script, ignores these signals, and its children would inherit this.
        var start = new ProcessStartInfo("/usr/bin/env", ["--default-signal=HUP,INT,QUIT", file, .. arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = directory ?? Root,
        };
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }

        return Process.Start(start) ?? throw new InvalidOperationException($"{file} did not start");
    }

    private static string FindRoot([CallerFilePath] string thisFile = "")
    {
        string? start = File.Exists(thisFile) ? Path.GetDirectoryName(thisFile) : AppContext.BaseDirectory;
        while (start is not null && !File.Exists(Path.Combine(start, "coreutil.sln")))
        {
            start = Path.GetDirectoryName(start);
        }

        return start ?? throw new InvalidOperationException("coreutil.sln is not above the tests");
    }
}

internal sealed record Outcome(int ExitCode, string Output, string Error)
{
    /// <summary>Returns the standard output. The test fails if the command has failed.</summary>
    public string Of(string command)
    {
        Assert.True(ExitCode == 0, $"exit code {ExitCode}: {command}\n{Output}{Error}");
        return Output;
    }
}
