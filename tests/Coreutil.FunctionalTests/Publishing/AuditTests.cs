using System.Net;
using System.Text;
using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Publishing;

/// <summary><c>./build.sh audit</c> against a mock of POST /v1/query, written from the reference of OSV's API.</summary>
[Lengthy]
public sealed class AuditTests : IDisposable
{
    private readonly HttpListener _listener = new();
    private readonly string _url = $"http://127.0.0.1:{FreePorts.Next()}";

    // The answers by "ECOSYSTEM NAME" and the token of the page. A library without advisories gets an empty object.
    private readonly Dictionary<string, string> _answers = new()
    {
        ["NuGet Newtonsoft.Json"] = Advisory("NuGet", "Newtonsoft.Json", "13.0.1"),
        ["Debian:13 openssl 3.0.0-1"] = Advisory("Debian:13", "openssl", "3.0.1-1"),
    };

    public void Dispose() => _listener.Close();

    [Fact]
    public async Task An_advisory_without_a_fix_in_this_distribution_is_named_and_fails_nothing()
    {
        _answers["Debian:13 glibc"] = Advisory("Debian:14", "glibc", "9.9-1");

        string output = (await AuditAsync()).Of("audit");

        Assert.Matches(@"^glibc \S+: TEST-1 has no fix yet\n\d\d libraries checked. Advisories with a fix: 0. Without one: 1.\n$", output);
    }

    [Theory]
    [InlineData("NuGet", "Yarp.ReverseProxy")]
    [InlineData("NuGet", "Microsoft.AspNetCore.App.Runtime.linux-x64")]
    [InlineData("Debian:13", "openssl")]
    public async Task An_advisory_with_a_fix_fails_the_check_also_on_a_second_page(string ecosystem, string name)
    {
        _answers[$"{ecosystem} {name}"] = """{ "next_page_token": "second" }""";
        _answers["second"] = Advisory(ecosystem, name, "99.1");

        var outcome = await AuditAsync();

        Assert.Equal(1, outcome.ExitCode);
        Assert.Matches($@"^{name} \S+: TEST-1 is fixed in 99.1\n", outcome.Output);
    }

    [Theory]
    [InlineData("NuGet Newtonsoft.Json", "{}", "it lacks those of NuGet")]
    [InlineData("Debian:13 openssl 3.0.0-1", "{}", "it lacks those of Debian:13")]
    [InlineData("Debian:13 glibc", "<html>Please log in</html>", "does not answer with the JSON")]
    [InlineData("Debian:13 glibc", "", "does not answer with the JSON")]
    [InlineData("Debian:13 glibc", "503", "does not answer for glibc")]
    public async Task Without_data_the_check_says_so(string query, string answer, string reason)
    {
        _answers[query] = answer;

        var outcome = await AuditAsync();

        Assert.Equal((2, ""), (outcome.ExitCode, outcome.Output));
        Assert.Matches($"no data, so the libraries are NOT checked: .*{reason}", outcome.Error);
    }

    private static string Advisory(string ecosystem, string name, string fix) => $$"""
        { "vulns": [{ "id": "TEST-1", "affected": [{
          "package": { "ecosystem": "{{ecosystem}}", "name": "{{name}}" },
          "ranges": [{ "type": "ECOSYSTEM", "events": [{ "introduced": "0" }, { "fixed": "{{fix}}" }] }] }] }] }
        """;

    private async Task<Outcome> AuditAsync()
    {
        string sbom = Directory.GetFiles(await Published.Release, "*.cdx.json").Single();
        _listener.Prefixes.Add($"{_url}/v1/");
        _listener.Start();
        var environment = new Dictionary<string, string> { ["OSV_URL"] = _url };
        var audit = Published.RunAsync($"{Published.Root}/build.sh", ["audit", sbom], TimeSpan.FromMinutes(3), environment);
        while (_listener.GetContextAsync() is var request && await Task.WhenAny(request, audit) == request)
        {
            await AnswerAsync(await request);
        }

        return await audit;
    }

    private async Task AnswerAsync(HttpListenerContext http)
    {
        var query = (await JsonNode.ParseAsync(http.Request.InputStream))!;
        string library = $"{query["package"]!["ecosystem"]} {query["package"]!["name"]}";
        string[] keys = [$"{query["page_token"]}", $"{library} {query["version"]}", library];
        string answer = keys.Select(_answers.GetValueOrDefault).OfType<string>().FirstOrDefault("{}");
        http.Response.StatusCode = answer == "503" ? 503 : 200;
        http.Response.Close(Encoding.UTF8.GetBytes(answer), willBlock: true);
    }
}
