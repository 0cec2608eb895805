using System.Text.Json;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "Receivers".
public sealed class AlertMessageTests
{
    [Theory]
    [InlineData("a", 10)]
    [InlineData("a", 5000)]
    [InlineData("\"<", 5000)]
    [InlineData("\U0001F525", 5000)]
    public void A_message_fits_Discord_and_ntfy_and_counts_what_must_wait(string letters, int count)
    {
        string text = string.Concat(Enumerable.Repeat(letters, count));
        var entry = new FiredAlert(AlertKind.UnitRestartsOften.Of(text, text, text).Alert);

        var message = AlertMessage.Of(new string('n', 253), [.. Enumerable.Repeat(entry, 100)]);

        using var body = JsonDocument.Parse(message.Body);
        string content = body.RootElement.GetProperty("content").ToString();
        Assert.InRange(message.Body.Length, 1, 4095);
        Assert.InRange(content.Length, 1, 2000);
        Assert.NotEmpty(message.Entries);
        Assert.Equal(message.Entries.Length, body.RootElement.GetProperty("alerts").GetArrayLength());
        Assert.Contains($"and {100 - message.Entries.Length} more", content, StringComparison.Ordinal);
    }

    // systemd-escape puts backslashes into names, and a shell drops them from a word without quotes.
    [Fact]
    public void The_next_command_can_be_pasted_into_a_shell()
    {
        const string Unit = @"web@my\x2dshop.service";

        var fault = AlertKind.UnitFailed.Of(Unit, $"{Unit} has failed", "fleetctl logs", Unit);

        Assert.Equal((Unit, $"fleetctl logs '{Unit}'"), (fault.Alert.Subject, fault.Alert.Next));
    }

    [Fact]
    public void No_name_or_reason_leaves_the_block_of_code_or_mentions_anybody()
    {
        var fault = AlertKind.UnitFailed.Of("web@all.service", "\n```\n@everyone <!channel> <https://a.test|b>", "fleetctl logs web@all");

        using var body = JsonDocument.Parse(AlertMessage.Of("n1", [new(fault.Alert)]).Body);

        const string Expected = """
            ```
            FIRING FleetUnitFailed:  ''' @everyone ‹!channel› ‹https://a.test|b›
              next: fleetctl logs web@all
            (fleet on n1)
            ```
            """;
        Assert.Equal(Expected, body.RootElement.GetProperty("text").GetString());
        Assert.Equal(Expected, body.RootElement.GetProperty("content").GetString());
        Assert.Equal("""{"parse":[]}""", body.RootElement.GetProperty("allowed_mentions").GetRawText());
    }

    [Fact]
    public void One_message_takes_all_entries_that_fit_each_with_its_state()
    {
        var fired = new FiredAlert(AlertKind.UnitFailed.Of("a", "", "").Alert);
        FiredAlert[] due = [fired, fired with { Told = DateTimeOffset.UnixEpoch }, fired with { HasEnded = true }];

        var message = AlertMessage.Of("n1", due);

        using var body = JsonDocument.Parse(message.Body);
        Assert.Equal(due, message.Entries);
        Assert.Matches("(?s)FIRING.*REMINDER.*ENDED", body.RootElement.GetProperty("text").GetString());
    }

    [Fact]
    public void A_long_text_of_a_unit_is_cut_and_controls_no_terminal()
    {
        string text = $"\e[2J{new string('a', 5000)}";

        var alert = AlertKind.UnitFailed.Of(text, text, text).Alert;

        Assert.All([alert.Subject, alert.Cause, alert.Next], part => Assert.Matches(@"^[^\e]{390,420}$", part));
    }
}
