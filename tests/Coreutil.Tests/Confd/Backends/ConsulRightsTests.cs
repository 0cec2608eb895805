using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>Consul's tokens and ACLs. <see cref="FakeConsul"/> names its sources.</summary>
public sealed class ConsulRightsTests : IDisposable
{
    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    // A rule with * is a key_prefix, and ! denies. The last rule that fits counts.
    [Theory]
    [InlineData("/app", "app/a", "", "", true)]
    [InlineData("/", "app/a", "", "", true)]
    [InlineData("/app", "app/a", "* !app/*", "", true)]
    [InlineData("/app/a", "app/a", "* !app/a", "", true)]
    [InlineData("/app", "app/a apple", "apple", "", true)]
    [InlineData("/app", "app/a", "* !app/a", "token", true)]
    [InlineData("/app", "app/ app/a apple", "* !app/a", "token", true)]
    [InlineData("/app", "other", "*", "", false)]
    [InlineData("/", "", "*", "", false)]
    [InlineData("/app", "other", "app/*", "token", false)]
    [InlineData("/app/a", "other", "app/a*", "token", false)]
    [InlineData("/app", "app/a", "app/", "", true)]
    [InlineData("/app", "app/a", "app", "", true)]
    [InlineData("/app", "app/a", "app app/", "", true)]
    public async Task No_keys_are_an_error_if_an_ACL_may_hide_them(string key, string stored, string rules, string token, bool isHidden)
    {
        var consul = new FakeConsul(Words(stored)) { MayRead = name => Allows(Words(rules), name) };
        await using var server = await LoopbackServer.StartAsync(consul.AnswerAsync);
        using var backend = Open(server, ("CONSUL_HTTP_TOKEN", token));

        if (isHidden)
        {
            var hidden = await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend, key));
            Assert.StartsWith($"consul: an ACL hides the keys of {key}: set CONSUL_HTTP_TOKEN", hidden.Message, StringComparison.Ordinal);
        }
        else
        {
            Assert.Empty(await ReadAsync(backend, key));
        }
    }

    [Theory]
    [InlineData("OTHER", "without a token")]
    [InlineData("CONSUL_HTTP_TOKEN", "with the token of CONSUL_HTTP_TOKEN")]
    [InlineData("CONSUL_HTTP_TOKEN_FILE", "with the token of CONSUL_HTTP_TOKEN_FILE (")]
    public async Task A_refusal_names_the_node_and_the_origin_of_the_token(string variable, string origin)
    {
        await using var server = await LoopbackServer.StartAsync(new FakeConsul { MayRead = _ => false }.AnswerAsync);
        await File.WriteAllTextAsync(_workshop["token"], "s3cret", TestContext.Current.CancellationToken);
        using var backend = Open(server, (variable, _workshop["token"]));

        string message = (await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend, "/app"))).Message;

        Assert.Contains($"403 (Permission denied) from {server.Url}, asked {origin}", message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://127.0.0.1:1/v1/kv/", "has /v1/kv in its path")]
    [InlineData("127.0.0.1:1/v1/kv", "has /v1/kv in its path")]
    [InlineData("http://u:s3cret@127.0.0.1:1/consul/v1/kv", "has /v1/kv in its path")]
    [InlineData("127.0.0.1:x?token=s3cret", "is not a URL")]
    public void A_node_with_the_path_of_the_API_is_refused_by_its_host(string node, string reason)
    {
        var settings = _workshop.Settings with { Backend = "consul", Nodes = [node] };

        string message = Assert.Throws<ConfdException>(() => BackendFactory.Open(settings, _workshop, TimeProvider.System)).Message;

        Assert.Contains($"the node with the host 127.0.0.1 {reason}", message, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", message, StringComparison.Ordinal);
        Assert.Equal(message, Assert.Single(BackendChecks.Validate(settings)).Text);
    }

    [Theory]
    [InlineData("/api/v1", "")]
    [InlineData("/v1/consul", "")]
    [InlineData("", "?token=s3cret")]
    public async Task A_node_may_have_the_path_of_a_proxy_or_a_query_that_is_ignored(string path, string query)
    {
        var consul = new FakeConsul("app/a");
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            context.Request.Path = context.Request.Path.Value![path.Length..];
            return consul.AnswerAsync(context);
        });
        RunningConfd.Prepare(_workshop, "/app");
        string node = $"{server.Url}".TrimEnd('/') + path + query;
        var settings = _workshop.Settings with { Backend = "consul", Nodes = [node], IsOneTime = true };

        await using var confd = new RunningConfd(_workshop, settings);

        Assert.Equal((0, "1"), (await confd.ExitCode.Soon(), _workshop.Read("out")));
        Assert.Equal(query.Length > 0, _workshop.Log.Any(line => line.Contains("has a query", StringComparison.Ordinal)));
        Assert.DoesNotContain(_workshop.Log, line => line.Contains("s3cret", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_right_that_is_granted_during_a_read_gives_the_keys()
    {
        var consul = new FakeConsul("app/a");
        consul.MayRead = _ => consul.Tokens.Count > 1;
        await using var server = await LoopbackServer.StartAsync(consul.AnswerAsync);
        using var backend = Open(server);

        Assert.Equal([new("/app/a", "1")], await ReadAsync(backend, "/app"));
    }

    [Fact]
    public async Task Some_hidden_keys_cause_one_warning()
    {
        var consul = new FakeConsul("app/a", "app/b") { MayRead = name => name == "app/a" };
        await using var server = await LoopbackServer.StartAsync(consul.AnswerAsync);
        using var backend = Open(server, ("CONSUL_HTTP_TOKEN", "token"));

        await ReadAsync(backend, "/app");

        Assert.Equal([new("/app/a", "1")], await ReadAsync(backend, "/app"));
        Assert.Contains("hides some keys that begin with /app", Assert.Single(_workshop.Log), StringComparison.Ordinal);
    }

    // hashicorp/consul, api/api.go, NewClient: the file wins over the variable, and white space around the token does not count.
    [Fact]
    public async Task The_token_file_is_read_for_each_request()
    {
        var consul = new FakeConsul("app/a");
        await using var server = await LoopbackServer.StartAsync(consul.AnswerAsync);
        using var backend = Open(server, ("CONSUL_HTTP_TOKEN", "variable"), ("CONSUL_HTTP_TOKEN_FILE", _workshop["token"]));

        foreach (string text in (string[])["first\n", "\uFEFF second\r\n"])
        {
            await File.WriteAllTextAsync(_workshop["token"], text, TestContext.Current.CancellationToken);
            await ReadAsync(backend, "/app");
        }

        Assert.Equal(["first", "second"], consul.Tokens);
    }

    [Theory]
    [InlineData(null, "Could not find file")]
    [InlineData("\n", "is empty")]
    [InlineData("AccessorID: 1\nSecretID: s3cret\n", "several lines")]
    public async Task No_request_is_sent_without_the_token_of_the_file(string? text, string reason)
    {
        var consul = new FakeConsul("app/a");
        await using var server = await LoopbackServer.StartAsync(consul.AnswerAsync);
        using var backend = Open(server, ("CONSUL_HTTP_TOKEN_FILE", _workshop["token"]));
        if (text is not null)
        {
            await File.WriteAllTextAsync(_workshop["token"], text, TestContext.Current.CancellationToken);
        }

        string message = (await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend, "/app"))).Message;

        Assert.Contains(reason, message, StringComparison.Ordinal);
        Assert.Contains(_workshop["token"], message, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", message, StringComparison.Ordinal);
        Assert.Empty(consul.Tokens);
    }

    [Fact]
    public void A_variable_of_Consul_without_effect_is_named()
    {
        var settings = _workshop.Settings with
        {
            Backend = "consul",
            Environment = ImmutableDictionary<string, string>.Empty.Add("CONSUL_CAPATH", "/certificates"),
        };

        BackendFactory.Open(settings, _workshop, TimeProvider.System).Dispose();

        Assert.StartsWith("CONSUL_CAPATH is not supported", Assert.Single(_workshop.Log), StringComparison.Ordinal);
        Assert.Throws<ConfdException>(() => BackendFactory.Open(settings with { IsForkForm = true }, _workshop, TimeProvider.System));
    }

    [Theory]
    [InlineData("consul", "CONSUL_NAMESPACE", "team", "default")]
    [InlineData("consul", "CONSUL_PARTITION", "team", "default")]
    [InlineData("consul", "CONSUL_HTTP_ADDR", "consul.example.com:8500", "localhost:8500")]
    [InlineData("vault", "VAULT_NAMESPACE", "team/", "root")]
    [InlineData("vault", "VAULT_ADDR", "https://vault.example.com", "http://127.0.0.1:8200")]
    public void A_variable_that_chooses_other_keys_is_an_error(string backend, string variable, string other, string usual)
    {
        string? Check(string value, params string[] nodes) => BackendChecks.FindUnreadSource(
            new() { Backend = backend, Nodes = [.. nodes], Environment = ImmutableDictionary<string, string>.Empty.Add(variable, value) });

        var settings = _workshop.Settings with { Backend = backend, Environment = _workshop.Settings.Environment.Add(variable, other) };
        var refusal = Assert.Throws<ConfdException>(() => BackendFactory.Open(settings, _workshop, TimeProvider.System));

        Assert.StartsWith($"{variable} is not supported", refusal.Message, StringComparison.Ordinal);
        Assert.Null(Check(usual));
        Assert.Equal(variable.EndsWith("_ADDR", StringComparison.Ordinal), Check(other, "127.0.0.1:1") is null);
    }

    private static string[] Words(string text) => text.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private static bool Allows(string[] rules, string name) =>
        rules.LastOrDefault(rule => Fits(rule.TrimStart('!'), name)) is { } rule && !rule.StartsWith('!');

    private static bool Fits(string rule, string name) =>
        rule.EndsWith('*') ? name.StartsWith(rule[..^1], StringComparison.Ordinal) : name == rule;

    private static Task<IReadOnlyList<KeyValuePair<string, string>>> ReadAsync(IBackend backend, string key) =>
        backend.GetValuesAsync(new KeyRequest([key]), TestContext.Current.CancellationToken);

    private IBackend Open(LoopbackServer server, params (string Name, string Value)[] variables)
    {
        var environment = variables.ToImmutableDictionary(variable => variable.Name, variable => variable.Value);
        var settings = _workshop.Settings with { Backend = "consul", Nodes = [$"{server.Url}"], Environment = environment };
        return BackendFactory.Open(settings, _workshop, TimeProvider.System);
    }
}
