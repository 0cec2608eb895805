using System.Text;

namespace Coreutil.FunctionalTests.Ssm;

/// <summary>
/// A host with an instance role, whose confd has one resource. AWS's SDK reads the variables of its process, so confd gets no others
/// than these, and each endpoint is on the loopback address.
/// </summary>
internal sealed class SsmSite : IAsyncDisposable
{
    private const string AllKeys = """
        {{range split "/* /*/* /*/*/*" " "}}{{range gets .}}{{.Key}}={{.Value}}
        {{end}}{{end}}
        """;

    private readonly TemporaryDirectory _home = new();

    public SsmSite()
    {
        Variables = new() { ["PATH"] = "/bin:/usr/bin", ["HOME"] = _home.Path, ["AWS_REGION"] = "eu-west-1" };
        Variables["AWS_ENDPOINT_URL"] = Variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = Aws.Url;
        Prepare("/app");
    }

    public FakeAws Aws { get; } = new();

    public Dictionary<string, string> Variables { get; }

    public string Log { get; private set; } = "";

    public string Rendered => File.ReadAllText(_home["out"]);

    /// <summary>The arguments of env(1) that start confd.</summary>
    private string[] Call =>
    [
        "-i", .. Variables.Select(variable => $"{variable.Key}={variable.Value}"), Published.Link("confd"),
        "-backend", "ssm", "-confdir", _home.Path, "-config-file", "/dev/null", "-log-level", "debug",
    ];

    public void Prepare(string keys, string template = AllKeys)
    {
        string list = string.Join(", ", keys.Split(' ').Select(key => $"'{key}'"));
        Write("out", "good");
        Write("templates/out.tmpl", template);
        Write("conf.d/out.toml", $"[template]\nsrc = 'out.tmpl'\ndest = '{_home["out"]}'\nkeys = [{list}]\n");
    }

    /// <summary>In the text, ~ is the home directory.</summary>
    public void Write(string name, string text, Encoding? encoding = null)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_home[name])!);
        File.WriteAllText(_home[name], text.Replace("~", _home.Path, StringComparison.Ordinal), encoding ?? new UTF8Encoding());
    }

    /// <param name="variables">Spaces separate them. ~ is the home directory, and @ the address of <see cref="Aws"/>.</param>
    public void Set(string variables)
    {
        foreach (string[] pair in variables.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(variable => variable.Split('=')))
        {
            Variables[pair[0]] = pair[1].Replace("~", _home.Path, StringComparison.Ordinal).Replace("@", Aws.Url, StringComparison.Ordinal);
        }
    }

    /// <summary>Returns the lines of the file.</summary>
    public async Task<string[]> RenderAsync(params string[] flags)
    {
        Assert.True(await RunAsync(flags) == 0, Log);
        return Rendered.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    public async Task AssertKeptAsync(string reason, params string[] flags)
    {
        int exitCode = await RunAsync(flags);
        Assert.True(exitCode == 1 && Rendered == "good" && Log.Contains(reason, StringComparison.Ordinal), Log);
        Assert.DoesNotContain("secret-", Log, StringComparison.Ordinal);
    }

    public Task<Daemon> StartAsync(params string[] flags) =>
        Daemon.StartAsync("/usr/bin/env", [.. Call, .. flags], () => Task.FromResult(true));

    public async ValueTask DisposeAsync()
    {
        await Aws.DisposeAsync();
        _home.Dispose();
    }

    private async Task<int> RunAsync(string[] flags)
    {
        var outcome = await Published.RunAsync("/usr/bin/env", [.. Call, "-onetime", .. flags]);
        Log = outcome.Error;
        return outcome.ExitCode;
    }
}
