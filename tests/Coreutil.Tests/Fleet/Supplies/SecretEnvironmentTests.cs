using System.Text;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Tests.Fleet.Supplies;

// docs/reference/unit-settings.md: secrets as variables.
public sealed class SecretEnvironmentTests
{
    [Theory]
    [InlineData("A", "pw\n", "A=\"pw\"\n")]
    [InlineData("A", "\uFEFFpw\r\n", "A=\"pw\"\n")]
    [InlineData("A", "one\ntwo\n", "A=\"one\ntwo\n\"\n")]
    [InlineData(null, "\uFEFF# ours\r\nA=$x\r\nB='1 \"'", "A=\"\\$x\"\nB=\"1 \\\"\"\n")]
    [InlineData("A", " pw \n", "A=\" pw \"\n")]
    [InlineData("A", "one\ntwo", "A=\"one\ntwo\"\n")]
    public void A_value_is_quoted_without_what_an_editor_has_added(string? name, string value, string expected) =>
        Assert.Equal(expected, SecretEnvironment.Format(new(name, "key"), Encoding.UTF8.GetBytes(value)));

    [Theory]
    [InlineData("A", "hidden\0", 1, "not UTF-8 text")]
    [InlineData("A", "hidden", 22_000, "128 KiB")]
    [InlineData(null, "A=1\nhidden", 1, "line 2 of the secret key")]
    [InlineData(null, @"A=hidden\b", 1, "the backslash would be lost")]
    [InlineData(null, "export A=hidden", 1, "remove \"export\"")]
    [InlineData("A", "hidden\uFDD0", 1, "not UTF-8 text")]
    [InlineData("A", "ä", 65_535, "128 KiB")]
    public void A_refusal_names_the_cause_and_not_the_value(string? name, string part, int count, string reason)
    {
        byte[] value = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat(part, count)));

        string message = Assert.Throws<InvalidDataException>(() => SecretEnvironment.Format(new(name, "key"), value)).Message;

        Assert.Contains(reason, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Environment=PW=${CREDENTIALS_DIRECTORY}/db", "CredentialEnvironment=VARIABLE=db")]
    [InlineData("EnvironmentFile=-%d/db", "CredentialEnvironmentFile=db")]
    [InlineData("ExecStart=/bin/app --url=${URL}", "into a command line")]
    public void A_line_that_would_lose_or_show_a_secret_gets_the_right_form(string line, string advice)
    {
        const string Harmless = "Environment=F=%d/db\nExecStop=/bin/sh -c 'echo $URL $${URL}'";

        var found = XFleetWarnings.Find(
            "a.service", $"[Service]\n{line}\n{Harmless}\n[X-Fleet]\nCredential=db\nCredentialEnvironment=URL=u");

        Assert.Contains(advice, Assert.Single(found).What, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("A", "70E477")]
    [InlineData("A", "70EFBFBF")]
    [InlineData(null, "FFFE41003D0070")] // UTF-16 that ends inside a character.
    [InlineData(null, "41003D007000")] // UTF-16 without a mark.
    public void Bytes_that_are_no_text_are_refused_and_not_replaced(string? name, string hex) =>
        Assert.Throws<InvalidDataException>(() => SecretEnvironment.Format(new(name, "key"), Convert.FromHexString(hex)));

    [Fact]
    public void A_carriage_return_stays_out_of_the_file_of_the_engine() =>
        Assert.Empty(SecretEnvironment.Divide(SecretEnvironment.Format(new("A", "key"), "a\rb"u8.ToArray())).ForEngine);
}
