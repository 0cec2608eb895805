using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

// The rules are those of decode.go in the YAML library of upstream coreos-cloudinit.
public sealed class SectionTests
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    [Fact]
    public void Of_a_repeated_key_the_last_text_counts_and_lists_and_sections_are_joined()
    {
        var (config, findings) = CloudConfigs.Read("""
            write_files:
              - {path: /a, permissions: "0644", permissions: "0600"}
            coreos: {units: [{name: a.service}]}
            write-files:
              - path: /b
            coreos: {units: [{name: b.service}]}
            """);

        Assert.Equal(["/a", "/b"], config.Files.Select(file => file.Path));
        Assert.Equal(Private, config.Files[0].Mode);
        Assert.Equal(["a.service", "b.service"], config.Units.Select(unit => unit.Name));
        Assert.Equal(
            [
                "line 2: warning: \"permissions\" is in line 2 too, so only this value counts: write it once (column 37)",
                "line 4: warning: \"write_files\" is in line 1 too, so the lists are joined: write it once (column 1)",
                "line 6: warning: \"coreos\" is in line 3 too, so the sections are joined: write it once (column 1)",
            ],
            findings.OrderBy(finding => finding.Line).Select(finding => finding.ToString()));
    }

    [Fact]
    public void A_repeated_key_without_a_value_clears_the_earlier_one()
    {
        var (config, findings) = CloudConfigs.Read($"ssh_authorized_keys: [{KeyLinesTests.Key}]\nssh_authorized_keys:\n");

        Assert.Empty(config.AuthorizedKeys);
        Assert.Contains("clears", Assert.Single(findings).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{<<: *secret, path: /b}", "/b", 0)]
    [InlineData("{<<: [*secret, {permissions: '0666', path: /c}], path: /b}", "/b", 0)]
    [InlineData("{path: /b, <<: *secret}", "/a", 2)]
    public void A_merge_key_assigns_its_entries_at_its_place(string entry, string path, int warnings)
    {
        var (config, findings) = CloudConfigs.Read($"write_files:\n- &secret {{path: /a, permissions: '0600', owner: core}}\n- {entry}");

        Assert.Equal((path, Private, FileOwner.Parse("core")), (config.Files[1].Path, config.Files[1].Mode, config.Files[1].Owner));
        Assert.Equal(warnings, findings.Length);
    }

    [Theory]
    [InlineData("<<: secret")]
    [InlineData("permissions: [600]")]
    public void A_file_is_left_out_if_its_permissions_may_be_missing(string entry)
    {
        var (config, findings) = CloudConfigs.Read($"write_files: [{{path: /a, {entry}}}]");

        Assert.Empty(config.Files);
        Assert.Contains(findings, finding => finding.IsError);
    }

    [Fact]
    public void A_binary_text_is_decoded_under_any_key() => Assert.Equal(
        "hello", CloudConfigs.Read("coreos: {units: [{name: a.service, content: !!binary aGVsbG8=}]}").Config.Units[0].Content);

    [Fact]
    public void Aliases_cannot_repeat_a_content_past_the_limit()
    {
        string units = string.Concat(Enumerable.Repeat(", {name: a.service, content: *big}", 4200));
        string big = new('x', 64 << 10);

        var (config, findings) = CloudConfigs.Read($"coreos: {{units: [{{name: a.service, content: &big {big}}}{units}]}}");

        Assert.Empty(config.Units);
        Assert.Contains("limit of 256 MiB", Assert.Single(findings).Message, StringComparison.Ordinal);
    }
}
