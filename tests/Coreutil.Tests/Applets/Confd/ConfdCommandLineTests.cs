using System.Collections.Immutable;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Applets.Confd;

/// <summary>Runs confd from its command line to the rendered file.</summary>
public sealed class ConfdCommandLineTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("confd").FullName;

    public ConfdCommandLineTests()
    {
        Write("confd/templates/t", "{{getv \"/k\" \"none\"}}");
        Write("confd/conf.d/t.toml", $"[template]\nsrc = \"t\"\ndest = \"{this["out"]}\"\nkeys = [\"/\"]\n");
        Write("flag.yml", "k: flag\nf: {k: deep}");
        Write("toml.yml", "k: toml");
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // A flag overrides confd.toml, and confd.toml overrides the default.
    [Theory]
    [InlineData("", "-backend file -file flag.yml", "flag")]
    [InlineData("backend = \"file\"\nfile = [\"{0}/toml.yml\"]", "", "toml")]
    [InlineData("backend = \"file\"\nfile = [\"{0}/toml.yml\"]", "-file flag.yml", "flag")]
    [InlineData("backend = \"file\"\nfile = [\"{0}/toml.yml\"]", "-backend env", "variable")]
    [InlineData("prefix = \"/f\"", "-backend file -file flag.yml", "deep")]
    [InlineData("prefix = \"/f\"", "-backend file -file flag.yml -prefix /", "flag")]
    [InlineData("", "-prefix /f -prefix / -backend env -backend file -file flag.yml", "flag")]
    [InlineData("noop = true", "-backend env", "")]
    [InlineData("noop = true", "-backend env -noop=false", "variable")]
    public async Task A_flag_wins_over_the_file(string toml, string flags, string text)
    {
        Write("confd.toml", toml.Replace("{0}", _directory, StringComparison.Ordinal));

        var (exitCode, _, error) = await RunAsync($"-onetime {flags.Replace("flag.yml", this["flag.yml"], StringComparison.Ordinal)}");

        Assert.True(exitCode == 0, error);
        Assert.Equal(text, File.Exists(this["out"]) ? File.ReadAllText(this["out"]) : "");
    }

    [Theory]
    [InlineData("-log-level debug", "DEBUG INFO")]
    [InlineData("-log-level info", "INFO")]
    [InlineData("-log-level error", "")]
    [InlineData("-quiet", "")]
    [InlineData("-debug", "DEBUG INFO")]
    [InlineData("", "INFO")]
    public async Task The_log_contains_the_requested_levels(string flags, string levels)
    {
        var (_, _, error) = await RunAsync($"-onetime -backend env {flags}");

        Assert.Equal(levels, string.Join(' ', error.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(' ')[3]).Distinct().Order(StringComparer.Ordinal)));
    }

    // Scripts parse these lines.
    [Fact]
    public async Task A_line_of_the_log_has_its_time_its_machine_its_process_and_its_level()
    {
        Write("confd.toml", "");

        var (_, _, error) = await RunAsync("-onetime -backend env");

        Assert.StartsWith($"2026-01-02T03:04:05Z {Environment.MachineName} confd[{Environment.ProcessId}]: INFO Backend set to env\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-log-level loud", "FATAL not a valid level: \"loud\"")]
    [InlineData("-wait x", "FATAL wait \"x\" is not of the form min:max, such as 200ms:2s")]
    [InlineData("-command-timeout x", "FATAL command-timeout: \"x\" is no duration such as \"30s\"")]
    [InlineData("-secret-keyring /none", "FATAL open /none: no such file or directory")]
    public async Task An_invalid_flag_value_ends_confd(string flags, string complaint)
    {
        var (exitCode, _, error) = await RunAsync($"-onetime -backend env {flags}");

        Assert.Equal(1, exitCode);
        Assert.EndsWith(complaint + "\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("interval = \"x\"", "interval must be an integer")]
    [InlineData("watch = 1", "watch must be a boolean")]
    [InlineData("nodes = [1]", "nodes must be a list of strings")]
    [InlineData("backend = 1", "backend must be a string")]
    public async Task An_invalid_line_of_the_configuration_file_ends_confd(string toml, string complaint)
    {
        Write("confd.toml", toml);

        var (exitCode, _, error) = await RunAsync("-onetime");

        Assert.Equal(1, exitCode);
        Assert.EndsWith($"FATAL {this["confd.toml"]}:1: {complaint}\n", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_diff_shows_the_change_and_its_exit_code_says_so()
    {
        var (exitCode, output, _) = await RunAsync("-onetime -backend env -diff");

        Assert.Equal(3, exitCode);
        Assert.EndsWith("+variable\n\\ No newline at end of file\n", output, StringComparison.Ordinal);
        Assert.False(File.Exists(this["out"]));
    }

    private string this[string name] => Path.Combine(_directory, name);

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(this[name])!);
        File.WriteAllText(this[name], text);
    }

    private async Task<(int ExitCode, string Output, string Error)> RunAsync(string flags)
    {
        using var output = new StringWriter { NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        var context = new AppletContext
        {
            Out = output,
            Error = error,
            In = TextReader.Null,
            InvokedAs = "confd",
            ExecutablePath = "/none/coreutil",
            Environment = ImmutableDictionary<string, string>.Empty.Add("K", "variable"),
            Time = new EagerTime(),
        };
        string[] line = ["confd", "-confdir", this["confd"], "-config-file", this["confd.toml"], .. flags.Split(' ', StringSplitOptions.RemoveEmptyEntries)];
        int exitCode = await Multicall.RunAsync(AppletTable.All, context, line, CancellationToken.None);
        return (exitCode, output.ToString(), error.ToString());
    }
}
