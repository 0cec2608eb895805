using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Confd.Resources;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Confd;
using Coreutil.Tests.Confd.Backends;

namespace Coreutil.Tests.Applets.Confd;

/// <summary>Runs confd in upstream's form of the call, and in the form <c>confd BACKEND</c> of the fork abtreece/confd.</summary>
public sealed class ConfdCallFormTests : IDisposable
{
    private const string Template = "{{getv \"/k\" \"none\"}}";

    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    // Words in capitals with = are variables.
    [Theory]
    [InlineData("env --onetime", "", "top")]
    [InlineData("--onetime env", "", "top")]
    [InlineData("--onetime env --noop", "", "")]
    [InlineData("--onetime -backend env stray --noop", "", "")]
    [InlineData("env --onetime", "backend = 'env'", "top")]
    [InlineData("env --onetime", "prefix = '/app'", "app")]
    [InlineData("CONFD_PREFIX=/prod env --onetime", "prefix = '/app'", "prod")]
    [InlineData("CONFD_PREFIX=/prod env --onetime --prefix /app", "", "app")]
    [InlineData("CONFD_ONETIME=yes CONFD_NOOP=1 env", "", "")]
    [InlineData("CONFD_NOOP=true env --onetime --noop=false", "", "top")]
    [InlineData("CONFD_NOOP=true -backend env -onetime", "", "top")]
    [InlineData("env --onetime --diff", "", "top")]
    [InlineData("env --onetime --diff --noop", "", "")]
    [InlineData("env --onetime --no-template-cache --shutdown-timeout 30s --client-insecure=false", "stat_cache_ttl = '1s'", "top")]
    public async Task Flags_count_on_both_sides_of_a_word_and_win_over_variables_and_the_file(string call, string toml, string text)
    {
        Write("a", Template);

        var (exitCode, _, error) = await RunAsync(call, toml);

        Assert.True(exitCode == 0, error);
        Assert.Equal(text, _workshop.Read("a"));
    }

    [Theory]
    [InlineData("-backend env -onetime -noop true", "", "the argument \"true\" is neither a flag nor a backend (a switch takes")]
    [InlineData("CONFD_NOOP=true -backend env -onetime", "", "the variable CONFD_NOOP has no effect")]
    [InlineData("-backend env -onetime", "\nno-op = true", "confd.toml: unknown key no-op in line 2, did you mean noop?")]
    [InlineData("-backend env -onetime", "sync_only = true", "form \"confd BACKEND\" reads it: write sync-only")]
    [InlineData("-backend env -onetime", "dial_timeout = '1s'", "confd.toml: dial_timeout in line 1 has no effect")]
    [InlineData("-backend env -onetime", "client_insecure = true", "confd.toml: client_insecure in line 1 has no effect")]
    [InlineData("env --onetime", "[confd]\nnoop = true", "confd.toml: unknown table [confd] in line 1")]
    [InlineData("env --onetime --diff", "", "--diff has no effect without --noop")]
    public async Task A_setting_without_effect_causes_a_warning(string call, string toml, string warning)
    {
        Write("a", Template);

        var (exitCode, _, error) = await RunAsync(call, toml);

        Assert.Equal(0, exitCode);
        Assert.Contains(error.Split('\n'), line => line.Contains("WARNING ", StringComparison.Ordinal)
            && line.Contains(warning, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("-backend env stray -unknown", 0, "top")]
    [InlineData("-backend env file", 0, "top")]
    [InlineData("-backend env vault", 0, "top")]
    [InlineData("-backend env stray -unknown -noop", 2, "")]
    [InlineData("env -unknown", 2, "")]
    [InlineData("evn -unknown", 2, "")]
    public async Task An_unusable_end_of_a_call_is_ignored_unless_it_has_a_flag_or_the_backend(string call, int code, string text)
    {
        Write("a", Template);

        var (exitCode, _, error) = await RunAsync("-onetime " + call, "");

        Assert.Equal((code, text), (exitCode, _workshop.Read("a")));
        Assert.Equal(code == 0, error.Contains("on have no effect", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("", "[notes]\nteam = 'web'", "unknown table [notes]", 0)]
    [InlineData("", "mode = '0600'\nmode = '0600'", "occurs again", 0)]
    [InlineData("{{if exists `/s`}}{{cgetv `/s`}}{{end}}", "", "encrypted values", 0)]
    [InlineData("{{if 1}}{{else if 2}}{{end}}{{cgetv `/s`}}", "", "encrypted values", 1)]
    public async Task Only_the_fork_fails_the_validation_of_a_resource_that_renders(string template, string lines, string finding, int code)
    {
        Write("a", template, lines);

        var (exitCode, _, error) = await RunAsync("-backend env -validate", "");

        Assert.Contains(finding, error, StringComparison.Ordinal);
        Assert.Equal((code, code), (exitCode, (await RunAsync("-backend env -onetime", "")).ExitCode));
        Assert.Equal(1, (await RunAsync("env --validate", "")).ExitCode);
    }

    [Fact]
    public async Task A_regular_expression_that_Go_refuses_fails_with_its_template()
    {
        Write("a", @"{{regexMatch `b\Z` `ab`}}");

        var (exitCode, _, error) = await RunAsync("-backend env -onetime", "");

        Assert.Equal(1, exitCode);
        Assert.Matches(@"a\.tmpl:1.*invalid escape sequence", error);
    }

    // Each call has --validate, so that it reaches no server if the refusal is missing.
    [Theory]
    [InlineData("env stray", "", "", 2, "the argument \"stray\" is neither")]
    [InlineData("evn", "", "", 2, "unknown backend \"evn\", did you mean env?")]
    [InlineData("env -backend file", "", "", 2, "two backends, env and file")]
    [InlineData("vault --auth-type token", "", "", 2, "backend vault is not supported")]
    [InlineData("-backend env -log-format json", "", "", 2, "the flag -log-format needs a call of the form")]
    [InlineData("env --preflight", "", "", 2, "--preflight is not supported")]
    [InlineData("env --client-insecure", "", "", 2, "--client-insecure is not supported")]
    [InlineData("CONFD_METRICS_ADDR=:1 env", "", "", 2, "CONFD_METRICS_ADDR is not supported")]
    [InlineData("CONFD_INTERVAL=soon env", "", "", 2, "CONFD_INTERVAL: invalid value")]
    [InlineData("env --failure-mode fast", "", "", 1, "failure-mode: \"fast\" is not best-effort or fail-fast")]
    [InlineData("env --shutdown-timeout 1s", "", "", 1, "shutdown-timeout below 5s is not supported")]
    [InlineData("env", "retry_max_attempts = 5", "", 1, "retry_max_attempts in line 1 is not supported")]
    [InlineData("env", "", "output_format = 'xml'", 1, "line 5 output_format = \"xml\" is not supported")]
    [InlineData("env", "", "[backend]\nbackend = 'vault'", 1, "line 6 backend vault is not supported")]
    [InlineData("env", "", "[backend]\nbackend = 'env'\ndial_timeout = '1s'", 1, "line 7 dial_timeout is not supported")]
    [InlineData("env", "", "reload_cmd = 'docker inspect -f {{.Id}}'", 1, "reload_cmd knows only {{.src}} and {{.dest}}")]
    [InlineData("-backend env", "", "[backend]\nbackend = 'env'", 1, "[backend] in line 5 has no effect")]
    [InlineData("env", "backend = 'vault'", "", 1, "backend in line 1 names vault, but the call names env")]
    [InlineData("env --config-file @/none", "", "", 1, "/none is missing")]
    [InlineData("-backend env -config-file @/none", "", "", 0, "/none is missing, so only the flags count")]
    [InlineData("redis --username u --scheme https --client-ca-keys ca", "", "", 0, "ca does not exist here")]
    [InlineData("redis --node redis://u:word@a:x", "", "", 1, "the node with the host a is not a redis address")]
    [InlineData("-backend consul -auth-token t", "", "", 0, "WARNING -auth-token is not supported by this confd: consul takes its token")]
    [InlineData("env", "", "[backend]\nbackend = 'etcd'\nscheme = 'https'\nnodes = ['http://a']", 1, "scheme https has no effect")]
    [InlineData("env", "", "mode = '04755'", 1, "line 5 mode has bits above 0777")]
    [InlineData("-backend env", "", "mode = '01644'", 1, "mode in line 5 has bits above 0777")]
    [InlineData("env", "", "check_cmd = 'cat {{.scr}}'", 1, "line 5 check_cmd knows only")]
    [InlineData("-backend env", "", "check_cmd = 'cat {{.scr}}'", 1, "check_cmd in line 5 knows only {{.src}}")]
    [InlineData("file", "", "", 1, "backend file needs --file")]
    [InlineData("file --file @/conf.d/a.toml", "", "", 1, "a.toml: yaml: line")]
    [InlineData("file --file @/none", "", "", 0, "/none does not exist here")]
    [InlineData("etcd --node htp://a", "", "", 1, "the node with the host a has a wrong scheme")]
    [InlineData("etcd --node htp://u:word@a?token=word", "", "", 1, "the node with the host a has a wrong scheme")]
    [InlineData("env", "", "[backend]\nbackend = 'etcd'\nclient_cert = '/no/cert'", 0, "[backend]: /no/cert does not exist here")]
    [InlineData("-backend env", "", "mode = '0999'", 1, "mode = \"0999\" in line 5 is no octal number")]
    [InlineData("env", "", "mode = 644", 1, "such as mode = \"0644\"")]
    [InlineData("env", "", "uid = '1'", 1, "write it without quotes")]
    [InlineData("env", "", "[template.backend]", 1, "in line 5 has no effect: write a table [backend]")]
    [InlineData("etcd --help", "", "", 0, "-failure-mode")]
    public async Task What_cannot_be_honoured_is_refused_by_name(string call, string toml, string lines, int exitCode, string refusal)
    {
        Write("a", Template, lines);

        var outcome = await RunAsync(call + " --validate", toml);

        Assert.Contains(refusal, outcome.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, outcome.ExitCode);
    }

    [Theory]
    [InlineData("env --onetime", "client_insecure = true", "", "client_insecure in line 1 is not supported")]
    [InlineData("file --onetime", "", "", "backend file needs --file")]
    [InlineData("env --onetime --resource a.toml", "", "", "--resource needs --validate")]
    [InlineData("env --onetime", "", "output_format = 'json'", "no valid json")]
    [InlineData("env --onetime --check-cmd-timeout 1ms", "", "check_cmd = 'sleep 100'", "it ran longer than 1ms")]
    public async Task A_refused_run_writes_nothing(string call, string toml, string lines, string refusal)
    {
        Write("a", Template, lines);

        var (exitCode, _, error) = await RunAsync(call, toml);

        Assert.Contains(refusal, error, StringComparison.Ordinal);
        Assert.Equal((1, ""), (exitCode, _workshop.Read("a")));
    }

    [Theory]
    [InlineData("", "prefix = '/app'", "prod", "both")]
    [InlineData("", "[backend]\nbackend = 'file'\nfile = ['@/keys']", "prod", "file")]
    [InlineData("", "reload_cmd = 'printf \" {{.dest}} {{.src}}\" >> @/a'", "prod {{.dest}} {{.src}}", "prod @/a @/a")]
    [InlineData("", "check_cmd = 'printf \" {{.dest}}\" >> {{.src}}'", "prod <no value>", "prod @/a")]
    [InlineData("sync_only = true", "reload_cmd = 'printf ! >> @/a'", "prod!", "prod")]
    public async Task The_meaning_of_the_fork_applies_only_to_its_form(string toml, string lines, string ofUpstream, string ofFork)
    {
        string directory = _workshop.Settings.ConfigDirectory;
        File.WriteAllText(_workshop["keys"], "prod: {k: file}");
        Write("a", Template, lines.Replace("@", directory, StringComparison.Ordinal));

        foreach (var (form, text, isWarned) in ((string, string, bool)[])[("-backend env", ofUpstream, true), ("env", ofFork, false)])
        {
            File.Delete(_workshop["a"]);
            var (exitCode, _, error) = await RunAsync($"{form} --onetime --prefix /prod", toml);

            Assert.Equal((0, text.Replace("@", directory, StringComparison.Ordinal)), (exitCode, _workshop.Read("a")));
            Assert.True(isWarned == error.Contains("WARNING", StringComparison.Ordinal), error);
        }
    }

    [Theory]
    [InlineData("best-effort", "3")]
    [InlineData("fail-fast", "")]
    public async Task A_pass_that_fails_fast_still_reloads_for_what_it_has_replaced(string mode, string last)
    {
        string reload = $"reload_cmd = 'echo r >> {_workshop["reloads"]}'";
        Write("a", "1", reload);
        Write("b", "{{nope}}");
        Write("c", "3", reload);

        var (exitCode, _, _) = await RunAsync("env --onetime", $"failure_mode = '{mode}'");

        Assert.Equal((1, "r\n", last), (exitCode, _workshop.Read("reloads"), _workshop.Read("c")));
    }

    [Theory]
    [InlineData("--check-config", 1)]
    [InlineData("--check-config --resource a.toml", 0)]
    [InlineData("--validate --resource b.toml", 1)]
    [InlineData("--validate --resource none.toml", 1)]
    public async Task One_resource_can_be_validated(string flags, int exitCode)
    {
        Write("a", "1");
        Write("b", "{{nope}}");

        Assert.Equal(exitCode, (await RunAsync($"env {flags}", "")).ExitCode);
    }

    [Fact]
    public async Task A_diff_has_the_requested_context_and_colors()
    {
        File.WriteAllText(_workshop["a"], "1\n2\n3\nold\n");
        Write("a", "1\n2\n3\nnew\n");

        var (_, output, _) = await RunAsync("env --onetime --noop --diff --diff-context 1 --color", "");

        Assert.EndsWith("@@ -3,2 +3,2 @@\n 3\n\e[31m-old\e[0m\n\e[32m+new\e[0m\n", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_line_of_a_JSON_log_has_its_level_and_its_message()
    {
        Write("a", "1", "'\"' = 1");

        var (_, _, error) = await RunAsync("env --onetime", "log_level = 'warn'\nlog-format = 'json'");

        using var line = JsonDocument.Parse(error);
        Assert.Equal("WARN", line.RootElement.GetProperty("level").GetString());
        Assert.Equal($"{_workshop["conf.d/a.toml"]}: unknown key \" in line 5", line.RootElement.GetProperty("msg").GetString());
    }

    [Fact]
    public async Task The_client_key_is_the_password_of_redis()
    {
        using var redis = new FakeRedis();
        Write("a", Template);

        await RunAsync($"redis --onetime --node {redis.Address} --client-key pw", "");

        Assert.Equal("AUTH pw", redis.Asked.First());
    }

    [Theory]
    [InlineData("redis --onetime", "redis://:s3cret@")]
    [InlineData("redis --onetime", "u:a/s3cret@")]
    public async Task The_log_hides_the_password_of_a_node(string call, string start)
    {
        using var redis = new FakeRedis();
        Write("a", Template);

        var (_, _, error) = await RunAsync($"{call} --node {start}{redis.Address}", "");

        Assert.Contains($":***@{redis.Address}", error, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("toml", "a=1\na=2", "line 2: ")]
    [InlineData("toml", "[a]\n[a]", "line 2: ")]
    [InlineData("toml", "a=1\n[a]", "line 2: ")]
    [InlineData("toml", "a = = 1", "line 1: ")]
    [InlineData("toml", "a = {{repeat 50000 `[`}}", "the values are nested too deeply")]
    [InlineData("yaml", "- a: 1\n  a: 2", "line 2: the key \"a\" is also in line 1")]
    [InlineData("yaml", "a: 1\nb: {{\"\\xe9\"}}", "line 2: this line is not UTF-8")]
    [InlineData("json", "{\n\"a\" 1}", "line 2, column 5: ")]
    public async Task The_old_file_stays_if_the_text_breaks_its_format(string format, string template, string reason)
    {
        await File.WriteAllTextAsync(_workshop["a"], "old", TestContext.Current.CancellationToken);
        Write("a", template, $"output_format = '{format}'");

        var (exitCode, _, error) = await RunAsync("env --onetime", "");

        Assert.Contains($"no valid {format}: {reason}", error, StringComparison.Ordinal);
        Assert.Equal((1, "old"), (exitCode, _workshop.Read("a")));
    }

    [Theory]
    [InlineData("toml", "x.a = 1\nx.b = {c = 1}\n[[s]]\nk = 1\n[s.t]\nk = 1\n[[s]]\nk = 2\n[s.t]\nk = 2\n[p.q]\n[p]\nl = [{a=1}, {a=2}]")]
    [InlineData("yaml", "a: &x {k: 1}\nb: {<<: *x, k: 2}\n---\na: 1")]
    public async Task The_same_key_in_two_places_breaks_no_format(string format, string text)
    {
        Write("a", text, $"output_format = '{format}'");

        var (exitCode, _, error) = await RunAsync("env --onetime", "");

        Assert.True(exitCode == 0, error);
    }

    [Fact]
    public void An_unknown_name_keeps_the_owner_and_group_of_the_existing_file()
    {
        var present = new FileOwner(1234, 5678);

        Assert.Equal(present, FileOwner.Resolve("no such user", null, _ => { }, present));
        Assert.Equal(present with { User = 7 }, FileOwner.Resolve("7", "no such group", _ => { }, present));
        Assert.Equal(FileOwner.Effective, FileOwner.Resolve(null, null, _ => { }, present));
    }

    [Theory]
    [InlineData("{{cgetv `/k`}}", "a.tmpl:1: cgetv: encrypted values cannot be read")]
    [InlineData("\n{{regexMatch `(?=a)` `a`}}", "a.tmpl:2: regexMatch: ")]
    [InlineData("{{template `nosuch`}}", "\"nosuch\" is neither defined nor a partial")]
    public async Task Validation_finds_a_call_that_always_fails(string template, string fault)
    {
        Write("a", template);

        var (exitCode, _, error) = await RunAsync("env --validate", "");

        Assert.Contains(fault, error, StringComparison.Ordinal);
        Assert.Equal(1, exitCode);
    }

    [Theory]
    [InlineData("keys/k", "a: !Passw0rd", "line 1: the word with ! is a tag")]
    [InlineData("keys/k", "a: 1\nb: &Passw0rd", "line 2: the word with & is an anchor, so /b has no value")]
    [InlineData("keys/k", "a:\n\u00A0\u00A0b: 1", "contains a no-break space")]
    [InlineData("keys/k", "a: 1\n\uFEFFb: 1", "contains a byte order mark")]
    [InlineData("keys/k", "a: {x: 1}\na: {z: 2}", "the keys of both are merged")]
    [InlineData("keys/k.yaml~", "a: 1", "k.yaml~ looks like a backup")]
    [InlineData("conf.d/r.TOML", "", "r.TOML is skipped")]
    [InlineData("conf.d/r.toml.txt", "", "r.toml.txt is skipped")]
    [InlineData("conf.d/r.toml", "[template]\nsrc = 'a.tmpl'", "r.toml: no dest: add a line")]
    public async Task A_file_that_does_not_do_what_it_seems_to_is_named(string name, string text, string warning)
    {
        Directory.CreateDirectory(_workshop["keys"]);
        await File.WriteAllTextAsync(_workshop[name], text, TestContext.Current.CancellationToken);
        Write("a", Template);

        var (_, _, error) = await RunAsync("file --file @/keys --onetime --noop", "");

        Assert.Contains(warning, error, StringComparison.Ordinal);
    }

    private void Write(string name, string template, string lines = "")
    {
        _workshop.Resource(name, template);
        string path = _workshop[$"conf.d/{name}.toml"];
        File.WriteAllText(path, $"{File.ReadAllText(path).TrimEnd()}\n{lines}\n");
    }

    private async Task<(int ExitCode, string Output, string Error)> RunAsync(string call, string toml)
    {
        File.WriteAllText(_workshop["confd.toml"], toml);
        string[] words = call.Replace(" @", " " + _workshop.Settings.ConfigDirectory, StringComparison.Ordinal).Split(' ');
        string[] variables = [.. words.TakeWhile(word => word.StartsWith("CONFD_", StringComparison.Ordinal))];

        // A call whose backend is lost must not reach an etcd of this machine.
        string noServer = $"ETCDCTL_PEERS=unix://{_workshop["none"]}";
        string[] environment = ["PATH=/bin:/usr/bin", "K=top", "APP_K=app", "PROD_K=prod", "PROD_APP_K=both", noServer, .. variables];
        using var output = new StringWriter { NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        var context = new AppletContext
        {
            Out = output,
            Error = error,
            In = TextReader.Null,
            InvokedAs = "confd",
            ExecutablePath = "/none/coreutil",
            Environment = environment.Select(line => line.Split('=')).ToImmutableDictionary(parts => parts[0], parts => parts[1]),
        };
        string[] places = ["--confdir", _workshop.Settings.ConfigDirectory, "--config-file", _workshop["confd.toml"]];
        string[] line = ["confd", .. places, .. words[variables.Length..]];
        int exitCode = await Multicall.RunAsync(AppletTable.All, context, line, TestContext.Current.CancellationToken).Soon();
        return (exitCode, output.ToString(), error.ToString());
    }
}
