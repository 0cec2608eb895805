using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>
/// The base of tests that call confd with one resource, whose file <c>out</c> has a line for each key, the shallow first.
/// </summary>
public abstract class SecretStoreBench : IDisposable
{
    private const string AllKeys = """
        {{range split "/* /*/* /*/*/* /*/*/*/* /*/*/*/*/* /*/*/*/*/*/* /*/*/*/*/*/*/*" " "}}{{range gets .}}{{.Key}}={{.Value}}
        {{end}}{{end}}
        """;

    private protected Workshop Workshop { get; } = new();

    protected Dictionary<string, string> Variables { get; } = new() { ["PATH"] = "/bin:/usr/bin" };

    /// <summary>The log of the last call, with all its levels.</summary>
    protected string Log { get; private set; } = "";

    public void Dispose()
    {
        Workshop.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <param name="keys">Spaces separate them.</param>
    protected void Prepare(string keys, string template = AllKeys, string lines = "", string name = "out")
    {
        string list = string.Join(", ", keys.Split(' ').Select(key => $"'{key}'"));
        File.WriteAllText(Workshop[name], "good");
        File.WriteAllText(Workshop[$"templates/{name}.tmpl"], template);
        File.WriteAllText(
            Workshop[$"conf.d/{name}.toml"], $"[template]\nsrc = '{name}.tmpl'\ndest = '{Workshop[name]}'\nkeys = [{list}]\n{lines}");
    }

    /// <summary>Returns the lines of the file.</summary>
    protected async Task<string[]> RenderAsync(string flags)
    {
        Assert.True(await RunAsync($"-onetime {flags}", CancellationToken.None).Soon() == 0, Log);
        return Workshop.Read("out").Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    protected async Task AssertKeptAsync(string flags, string reason)
    {
        Assert.Equal((1, "good"), (await RunAsync($"-onetime {flags}", CancellationToken.None).Soon(), Workshop.Read("out")));
        Assert.True(Log.Contains(reason, StringComparison.Ordinal), Log);
    }

    /// <summary>Lets confd run with these flags during the steps.</summary>
    protected async Task WhileRunningAsync(string flags, Func<Task> steps)
    {
        using var stopping = new CancellationTokenSource();
        var running = RunAsync(flags, stopping.Token);
        try
        {
            await steps();
        }
        finally
        {
            await stopping.CancelAsync();
            await running.Soon();
        }
    }

    protected async Task<int> RunAsync(string flags, CancellationToken cancel)
    {
        using var log = new StringWriter();
        var context = new AppletContext
        {
            Out = TextWriter.Null,
            Error = TextWriter.Synchronized(log),
            In = TextReader.Null,
            InvokedAs = "confd",
            ExecutablePath = "/none/coreutil",
            Environment = [.. Variables],
        };
        string[] places = ["-confdir", Workshop[""], "-config-file", Workshop["confd.toml"], "-log-level", "debug"];
        int exitCode = await Multicall.RunAsync(AppletTable.All, context, ["confd", .. places, .. flags.Split(' ')], cancel);
        Log = log.ToString();
        return exitCode;
    }
}
