using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Confd;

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
    [InlineData("env --onetime", "backend = 'file'", "top")]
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
        Assert.Equal($"{_workshop["conf.d/a.toml"]}: unknown key \"", line.RootElement.GetProperty("msg").GetString());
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
        string[] words = call.Split(' ');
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
            ExecutablePath = "",
            Environment = environment.Select(line => line.Split('=')).ToImmutableDictionary(parts => parts[0], parts => parts[1]),
        };
        string[] places = ["--confdir", _workshop.Settings.ConfigDirectory, "--config-file", _workshop["confd.toml"]];
        string[] line = ["confd", .. places, .. words[variables.Length..]];
        int exitCode = await Multicall.RunAsync(AppletTable.All, context, line, TestContext.Current.CancellationToken).Soon();
        return (exitCode, output.ToString(), error.ToString());
    }
}
