using System.Text;
using Coreutil.Confd;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Resources;

public sealed class TemplateFileTests : IDisposable
{
    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    [Theory]
    [InlineData("templates/main")]
    [InlineData("templates/part")]
    [InlineData("partials/part")]
    public void A_template_is_rendered_in_each_encoding_and_keeps_its_line_ends(string file)
    {
        Write("templates/main", "{{include `part`}}");
        foreach (var (name, bytes) in SavedText.VariantsOf("a = {{getv `/k`}}\né😀\n"))
        {
            File.WriteAllBytes(_workshop[file], bytes);
            string mark = name.StartsWith("UTF-8 with", StringComparison.Ordinal) ? "\ufeff" : "";
            string end = name.Contains("CRLF", StringComparison.Ordinal) ? "\r\n" : "\n";
            string lastEnd = name.EndsWith("no last newline", StringComparison.Ordinal) ? "" : end;

            Assert.Equal((name, $"{mark}a = v{end}é😀{lastEnd}"), (name, Render()));
        }
    }

    [Theory]
    [InlineData("e40d0a")]
    [InlineData("010002000000ff")]
    [InlineData("fffe007880")]
    public void A_template_that_is_no_Unicode_keeps_its_bytes(string hexadecimal)
    {
        File.WriteAllBytes(_workshop["templates/main"], Convert.FromHexString(hexadecimal));

        Assert.Equal(hexadecimal, Convert.ToHexStringLower(Parse().Execute(Value.Missing)));
    }

    [Fact]
    public void A_template_in_UTF16_without_a_mark_is_refused()
    {
        File.WriteAllBytes(_workshop["templates/main"], Encoding.BigEndianUnicode.GetBytes("{{1}}"));

        Assert.Contains("UTF-16 without a byte order mark", Assert.Throws<ConfdException>(() => Parse()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_template_in_UTF16_that_is_cut_off_is_refused()
    {
        File.WriteAllBytes(_workshop["templates/main"], Encoding.Unicode.GetBytes("\ufeffa\n{{1}}")[..^1]);

        Assert.Equal(
            $"{_workshop["templates/main"]}:2: this line is not UTF-8 or is cut off, so a character is lost: save the file as UTF-8",
            Assert.Throws<ConfdException>(() => Parse()).Message);
    }

    [Fact]
    public void A_template_past_the_limit_is_refused()
    {
        using (var file = File.Create(_workshop["templates/main"]))
        {
            file.SetLength((128 << 20) + 1);
        }

        Assert.Equal(
            $"{_workshop["templates/main"]} is larger than the limit of 128 MiB", Assert.Throws<ConfdException>(() => Parse()).Message);
    }

    [Fact]
    public void An_included_file_gets_its_argument_and_has_its_own_definitions()
    {
        Write("templates/main", "{{define `d`}}main{{end}}{{include `sub/a` 5 | toUpper}} {{include `b`}} {{template `d`}}");
        Write("templates/sub/a", "{{define `d`}}a{{end}}{{template `d`}}{{.}}{{include `b` .}}");
        Write("templates/b", "{{getv `/k`}}{{.}}");

        Assert.Equal("A5V5 v<no value> main", Render());
    }

    [Fact]
    public void A_file_has_priority_over_a_partial_only_in_the_forks_form()
    {
        Write("templates/main", "{{include `both`}} {{include `one`}}");
        Write("templates/both", "file");
        Write("partials/both", "partial");
        Write("partials/one", "partial");

        Assert.Equal("partial partial", Render(isForkForm: false));
        Assert.Equal("file partial", Render(isForkForm: true));
    }

    [Theory]
    [InlineData("{{include `none`}}", "template \"none\" not defined, and neither templates nor partials has such a file")]
    [InlineData("{{include `./part`}}", "error calling include: part includes itself")]
    [InlineData("{{include `../secret`}}", "\"../secret\" is not below")]
    [InlineData("\n{{nope}}", "error calling include: template: part:2: function \"nope\" not defined")]
    [InlineData("\n{{getv `/none`}}", "template: part:2:2: executing \"part\" at <getv `/none`>")]
    public void A_failed_include_names_the_cause(string part, string complaint)
    {
        Write("templates/main", "{{include `part`}}");
        Write("templates/part", part);
        Write("secret", "");

        Assert.Contains(complaint, Assert.Throws<TemplateException>(() => Render()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Validation_follows_the_includes_with_constant_names()
    {
        _workshop.Resource("a", "{{include `good`}}{{include (getv `/k`)}}");
        Write("templates/good", "\n{{if false}}{{include `bad`}}{{include `good`}}{{end}}");
        Write("templates/bad", "{{if}}");
        Write("confd.toml", "");

        Assert.Equal(1, new Validation(_workshop.Settings, ConfdToml.Load(_workshop["confd.toml"]), _workshop).Run());
        Assert.Equal([$"{_workshop["conf.d/a.toml"]}: template: good:2: include: template: bad:1: missing value for if"], _workshop.Log);
    }

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_workshop[name])!);
        File.WriteAllText(_workshop[name], text);
    }

    private Template Parse(bool isForkForm = false)
    {
        var functions = FunctionSet.Create(KeyMap.Create([new("/k", "v")], "/"), new HostView(_ => null, TimeProvider.System));
        var settings = _workshop.Settings with { IsForkForm = isForkForm };
        return TemplateFile.Parse(_workshop["templates/main"], functions, Delimiters.Default, settings);
    }

    private string Render(bool isForkForm = false) => Encoding.UTF8.GetString(Parse(isForkForm).Execute(Value.Missing));
}
