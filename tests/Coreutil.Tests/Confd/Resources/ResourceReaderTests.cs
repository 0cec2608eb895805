using Coreutil.Confd;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Resources;

/// <summary>A file gives the same result however it was saved, and nothing in it is dropped without a message.</summary>
public sealed class ResourceReaderTests : IDisposable
{
    private const string Start = "[template]\nsrc = 't'\n";
    private const string NotRead = "has no effect, because only a call of the form \"confd BACKEND\" reads it";

    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    [Theory]
    [InlineData("check_cmd = 'false'\n" + Start, "check_cmd in line 1 has no effect there: move it below [template]")]
    [InlineData("other = 1\n" + Start, "unknown key other in line 1", true)]
    [InlineData(Start + "[templates]\nmode = '0600'", "unknown table [templates] in line 3, did you mean [template]?")]
    [InlineData(Start + "reload-cmd = 'x'", "unknown key reload-cmd in line 3, did you mean reload_cmd?")]
    [InlineData(Start + "dest = 'a' # \"\n\"dest\" = 'b'", "dest in line 3 occurs again in line 4, and only one value counts", true)]
    [InlineData(Start + "reload_cmd = \"\"\"\nx=1\nx=\\\"\n[ x ]\n\"\"\"\nx = 1", "unknown key x in line 8")]
    [InlineData(Start + "reload_cmd = '''\nsrc=1\n'''\nx = 1", "unknown key x in line 6")]
    [InlineData(Start + "mode = '600'", "mode = \"600\" in line 3 is a decimal number and gives ---x-wx---, did you mean \"0600\"?")]
    [InlineData(Start + "[backend]\nbackend = 'env'", "[backend] in line 3 " + NotRead)]
    [InlineData(Start + "output_format = 'json'", "output_format in line 3 " + NotRead)]
    [InlineData(Start + "reload_cmd = 'echo {{ .dest }}'", "{{.dest}} of reload_cmd in line 3 " + NotRead)]
    [InlineData(Start + "check_cmd = 'cmp {{.src}} {{.dest}}'", "{{.dest}} of check_cmd in line 3 " + NotRead)]
    public void A_line_without_its_seeming_effect_is_named(string toml, string finding, bool mayBeHarmless = false)
    {
        var reading = ResourceReader.Read("t.toml", toml, _workshop.Settings);

        Assert.Empty(reading.Errors);
        Assert.Equal([new Finding("t.toml: " + finding) { MayBeHarmless = mayBeHarmless }], reading.Findings);
    }

    [Theory]
    [InlineData("[backend]\nnodes = []", "[backend] in line 3 has no effect without a line such as backend = \"env\"")]
    [InlineData("[backend]\nbackend = 'env'\nmode = '0600'", "mode in line 5 has no effect there: move it below [template]")]
    [InlineData("[backend]\nbackend = 'env'\nnode = []", "unknown key node in line 5, did you mean nodes?")]
    public void A_line_of_a_backend_without_effect_is_named(string lines, string finding) => Assert.Equal(
        [new Finding("t.toml: " + finding)],
        ResourceReader.Read("t.toml", Start + lines, _workshop.Settings with { IsForkForm = true }).Findings);

    [Theory]
    [InlineData("644 640 400 440 444 500 755 777 1777", true)]
    [InlineData("0644 420 416 384 493 0o644 rw", false)]
    public void A_mode_in_the_form_of_chmod_is_told_from_a_decimal_one(string modes, bool isSuspect) =>
        Assert.All(modes.Split(' '), mode => Assert.Equal(isSuspect ? "0" + mode : null, FileModes.LikelyMeaning(mode)));

    [Theory]
    [InlineData("", "no table [template]")]
    [InlineData("[templates]\nsrc = 't'", "no table [template]")]
    [InlineData("[template]\ndest = 'd'", "no src in its table [template]")]
    public void A_resource_without_a_template_is_named(string toml, string lack) => Assert.Equal(
        "empty src template: t.toml has " + lack, Assert.Single(ResourceReader.Read("t.toml", toml, _workshop.Settings).Errors).Message);

    [Fact]
    public void Every_saved_form_of_a_resource_and_of_confd_toml_gives_the_same_result()
    {
        var random = new Random(34);
        string path = _workshop["t.toml"];
        for (int round = 0; round < 5; round++)
        {
            string word = new(random.GetItems<char>("aZ9 #=[ä€", 8));
            string[] lines = [$"dest = '{word}'", "# note", "", $"reload_cmd = \"\"\"\n{word}\nb\"\"\"", "keys = [\n  '/a',\n]", "odd = 1"];
            random.Shuffle(lines);
            string clean = $"{Start}{string.Join('\n', lines)}\n";
            int oddLine = Array.IndexOf(clean.Split('\n'), "odd = 1") + 1;
            foreach (var (_, bytes) in SavedText.VariantsOf(clean))
            {
                File.WriteAllBytes(path, bytes);
                var (resource, errors, findings) = ResourceReader.Load(path, _workshop.Settings);
                Assert.Empty(errors);
                Assert.Equal((word, $"{word}\nb", "/a"), (resource.Destination, resource.ReloadCommand, Assert.Single(resource.Keys)));
                Assert.StartsWith($"{path}: unknown key odd in line {oddLine}", Assert.Single(findings).Text, StringComparison.Ordinal);
            }

            foreach (var (_, bytes) in SavedText.VariantsOf($"noop = true\npassword = '{word}'\n"))
            {
                File.WriteAllBytes(path, bytes);
                var toml = ConfdToml.Load(path);
                Assert.Equal((true, word, false), (toml.Flag("noop"), toml.Text("password"), toml.Findings("etcd").Any()));
            }
        }
    }

    [Fact]
    public void A_value_in_Latin_1_is_refused()
    {
        File.WriteAllBytes(_workshop["t.toml"], System.Text.Encoding.Latin1.GetBytes(Start + "dest = 'ä'"));

        var refusal = Assert.Throws<ConfdException>(() => ResourceReader.Load(_workshop["t.toml"], _workshop.Settings));

        Assert.EndsWith("t.toml:3: this value is not UTF-8: save the file as UTF-8", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_comment_in_Latin_1_is_named()
    {
        File.WriteAllBytes(_workshop["t.toml"], System.Text.Encoding.Latin1.GetBytes(Start + "# ä"));

        var finding = Assert.Single(ResourceReader.Load(_workshop["t.toml"], _workshop.Settings).Findings);

        Assert.StartsWith($"{_workshop["t.toml"]}:3: this line is not UTF-8", finding.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_file_past_the_limit_is_refused()
    {
        string path = _workshop["t.toml"];
        using (var file = File.Create(path))
        {
            file.SetLength(TextFile.SettingsLimit + 1);
        }

        Action[] readers = [() => ResourceReader.Load(path, _workshop.Settings), () => ConfdToml.Load(path)];
        Assert.All(readers, read => Assert.EndsWith(
            $"{path} is larger than the limit of 64 MiB", Assert.Throws<ConfdException>(read).Message, StringComparison.Ordinal));
    }
}
