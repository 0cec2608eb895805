using System.Text.Json;
using Coreutil.Fleetctl.Import;
using Coreutil.Fleetctl.Loading;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl;

// systemd.service(5), COMMAND LINES.
public sealed class ShellSyntaxTests
{
    private static readonly UnitVerifier _verifier = new(new SpecifierContext { HostName = "h" }) { IsForOtherMachines = true };

    [Theory]
    [InlineData("a > /tmp/x", ">")]
    [InlineData("a >>\"/tmp/x y\"", ">>/tmp/x y")]
    [InlineData("a 2>&1", "2>&1")]
    [InlineData("</tmp/x", "</tmp/x")]
    [InlineData("a && echo b", "&&")]
    [InlineData("a&&b", "a&&b")]
    [InlineData("a \\\n  | cat", "|")]
    [InlineData("a&", "a&")]
    [InlineData("a; echo b", "a;")]
    [InlineData("a # start it", "#")]
    [InlineData("“b c”", "“b")]
    [InlineData("--at=$(date)", "--at=$(date)")]
    [InlineData("`date`", "`date`")]
    [InlineData("~/a", "~/a")]
    [InlineData("/tmp/*.pid", "/tmp/*.pid")]
    public void Syntax_of_a_shell_is_refused(string arguments, string word)
    {
        var note = Assert.Single(Find("a.service", $"[Service]\nExecStart=/bin/echo {arguments}\n"));

        Assert.StartsWith($"2:1: ExecStart= passes {word} to the program as it is", note.ToString(), StringComparison.Ordinal);
        Assert.True(UnitFileProblems.Fails(note, isStrict: false));
    }

    [Theory]
    [InlineData("ExecStop=/bin/sh -c '\\\n  a > b && c | d; \\\n  echo \\'$(e)\\' # “f”'")]
    [InlineData("ExecStop=/bin/echo a ; /bin/echo \\; \">\" '#'")]
    [InlineData("ExecStop=/bin/curl http://a/?b=c&d=e#f listen=* <image> a|b off;")]
    [InlineData("Environment=A=$(b) C=d&&e")]
    public void Quoted_text_and_the_syntax_of_systemd_get_no_note(string line) =>
        Assert.Empty(Find("a.service", $"[Service]\nExecStart=/bin/true\n{line}\n"));

    [Fact]
    public void The_advice_about_a_pattern_fits_a_program_that_expands_it()
    {
        var note = Assert.Single(Find("a.service", "[Service]\nExecStart=/bin/java -cp /opt/lib/* Main\n"));

        Assert.Contains("put the word in quotes if the program takes patterns", note.What, StringComparison.Ordinal);
        Assert.Empty(Find("a.service", "[Service]\nExecStart=/bin/java -cp \"/opt/lib/*\" Main\n"));
    }

    [Fact]
    public void The_command_of_a_container_gets_the_note_too() =>
        Assert.Equal(3, Assert.Single(Find("a.container", "[Container]\nImage=docker.io/a/b:1\nExec=a | b\n")).Line);

    [Fact]
    public void An_import_quotes_the_words_that_a_shell_would_read()
    {
        using var json = JsonDocument.Parse("""
            { "name": "a", "services": { "web": { "image": "web", "command": ["find", "/srv/*", "a&&b", ">", "x;", "y"] } } }
            """);

        var plan = ComposeProject.Translate(new(json.RootElement), "/a", "/a/units", new Dictionary<string, string>(), true);

        string text = plan.Files["/a/units/web.container"];
        Assert.Contains("""Exec=find "/srv/*" "a&&b" ">" "x;" y""", text, StringComparison.Ordinal);
        Assert.Empty(Find("web.container", text.Replace("@APP@", "a", StringComparison.Ordinal)));
    }

    [Fact]
    public void No_example_gets_a_note()
    {
        string[] units = [.. Repository.Sources("examples", "*.service"), .. Repository.Sources("examples", "*.container")];

        Assert.NotEmpty(units);
        Assert.DoesNotContain(units.SelectMany(path => Find(Path.GetFileName(path), File.ReadAllText(path))), IsAboutShell);

        static bool IsAboutShell(UnitProblem problem) => problem.What.Contains("to the program as it is", StringComparison.Ordinal);
    }

    private static UnitProblem[] Find(string name, string text) => [.. UnitFileProblems.Find(_verifier, name, name, text)];
}
