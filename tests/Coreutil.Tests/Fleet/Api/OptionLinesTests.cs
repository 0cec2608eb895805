using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Api;

// docs/reference/fleet-api.md, and systemd.syntax(7) for the ends of lines.
public sealed class OptionLinesTests
{
    private static readonly UnitOption _user = new("Service", "User", "nobody");

    [Theory]
    [InlineData("Unit", "Description", "a\n[Service]\nUser=root", "the value of Description= in [Unit] has a line break")]
    [InlineData("Service", "Nice", "\nGroup=root", "has a line break")]
    [InlineData("Service", "Nice", "1\rGroup=root", "has a line break")]
    [InlineData("Service", "Nice", "1\0Group=root", "has a line break")]
    [InlineData("Service", "Nice", "1\\\\\nGroup=root", "add an empty line after the line that ends with two backslashes")]
    [InlineData("Service", "Nice", "1\\\n\nGroup=root", "has a line break")]
    [InlineData("Service", "Nice", "1\\", "User= would become a part of it")]
    [InlineData("Service", "Nice", "1\\ \n", "User= would become a part of it")]
    [InlineData("Service", "Nice", "1\\\n# a", "User= would become a part of it")]
    [InlineData("Service", "#\nGroup", "root", "is no name of a setting")]
    [InlineData("Service", "Group=root", "", "is no name of a setting")]
    [InlineData("Service", "[X-", "]", "is no name of a setting")]
    [InlineData("Service]\nGroup=root\n[Unit", "Description", "a", "the section")]
    public void An_option_that_would_add_or_swallow_a_setting_is_refused(string section, string name, string value, string reason)
    {
        Assert.Null(Put([new(section, name, value), _user], RegistrySnapshot.Empty, out var refusal));

        Assert.Equal(400, refusal!.Status);
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    // The parser is that of upstream fleetctl, so these are the options that it sends.
    [Theory]
    [InlineData("ExecStart=/bin/sh -c '\\\n    while true; do \\\n        a \\'b\\'; \\\n    done'\n\nUser=a\n")]
    [InlineData("ExecStart=/bin/a \\\n\nUser=a\n")]
    [InlineData("ExecStart=/bin/a \\\n# --b \\\n  --c\nUser=a\n")]
    [InlineData("ExecStart=/bin/a \\\r\n  --port=80\r\nUser=a\r\n")]
    public void The_continued_lines_of_a_file_are_accepted(string lines) =>
        Assert.NotNull(Put(UnitText.Read($"[Service]\n{lines}"), RegistrySnapshot.Empty, out _));

    [Theory]
    [InlineData("ExecStart=/bin/a \\\\\nUser=a\n")]
    [InlineData("ExecStart=/bin/a \\\\\r\nUser=a\r\n")]
    [InlineData("ExecStart=/bin/a \\\\\n# b\nUser=a\n")]
    [InlineData("ExecStart=/bin/a \\\\\n[Install]\nWantedBy=a.target\n")]
    public void A_line_that_ends_with_an_escaped_backslash_is_stored_as_systemd_reads_it(string lines)
    {
        string text = $"[Service]\n{lines}";

        string stored = Put(EscapedLineEnds.Separate(new(UnitText.Read(text))).Options, RegistrySnapshot.Empty, out _)!.Unit!.Text;

        Assert.Equal(UnitFileReader.Read(text).File.Options, UnitFileReader.Read(stored).File.Options.AsEnumerable());
        Assert.Equal(2, UnitText.Read(stored).Length);
        Assert.Empty(TypedUnitFile.FindRemarks(text.ReplaceLineEndings("\n")));
    }

    [Theory]
    [InlineData("[Service]\nExecStart=/bin/a \\\\\\\n  b\nUser=a\n")]
    [InlineData("[Service]\nExecStart=/bin/a \\\\\n\nUser=a\n")]
    [InlineData("[X-Fleet]\nConflicts=a\\\\\n\nGlobal=true\n")]
    public void A_continued_line_and_one_with_its_empty_line_keep_their_text(string text) =>
        Assert.Equal(text, Put(EscapedLineEnds.Separate(new(UnitText.Read(text))).Options, RegistrySnapshot.Empty, out _)!.Unit!.Text);

    [Fact]
    public void The_options_of_a_stored_template_still_make_an_instance()
    {
        var options = UnitText.Read("[Service]\nEnvironment=A=C:\\\\\nUser=a\n");
        var template = Job.Planned("a@.service", UnitText.FromOptions("a@.service", options).Unit!, TargetState.Inactive);
        var registry = RegistrySnapshot.Empty with { Jobs = RegistrySnapshot.Empty.Jobs.Add(template.Name, template) };

        Assert.Null(Put(options, RegistrySnapshot.Empty, out _));
        Assert.NotNull(Put(options, registry, out _));
    }

    private static UnitChange? Put(ImmutableArray<UnitOption> options, RegistrySnapshot registry, out Refusal? refusal) =>
        UnitChange.Judge("a@1.service", new(null, "loaded", options), registry, out refusal);
}
