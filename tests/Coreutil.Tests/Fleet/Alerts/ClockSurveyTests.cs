using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Machines;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/faults.md, "A wrong clock".
public sealed class ClockSurveyTests
{
    private readonly SteppedTime _time = new();

    /// <param name="minutes">How far each of the other machines is ahead of the leader m0. A dash is a silent one.</param>
    [Theory]
    [InlineData("0 0", "")]
    [InlineData("1 -1", "")]
    [InlineData("0 90", "m2:90")]
    [InlineData("-5 0", "m1:-5")]
    [InlineData("-90 -90", "m0:90")]
    [InlineData("-90 -", "m0:90")]
    [InlineData("90", "m1:90")]
    [InlineData("- -", "")]
    public async Task The_clock_that_differs_from_most_is_wrong_even_if_it_is_the_leaders(string minutes, string expected)
    {
        var offsets = minutes.Split(' ').Index().ToDictionary(one => $"m{one.Index + 1}", one => one.Item);
        var survey = new ClockSurvey("m0", (machine, _) => ReadDateAsync(offsets[machine.Id]), _time);
        var machines = offsets.Keys.Select(id => new MachineState { Id = id, ApiAddress = "https://host.invalid" });

        _time.Advance(TimeSpan.FromMinutes(1));
        survey.Follow(machines);
        await Eventually.IsTrueAsync(() => survey.Errors is not null, "the survey has no result");

        Assert.Equal(expected, string.Join(' ', survey.Errors!.Select(error => $"{error.Key}:{error.Value.TotalMinutes}")));
        Assert.Equal(expected.StartsWith("m0", StringComparison.Ordinal), survey.IsOwnWrong);
    }

    private Task<DateTimeOffset?> ReadDateAsync(string minutes) => int.TryParse(minutes, out int offset)
        ? Task.FromResult<DateTimeOffset?>(_time.GetUtcNow().AddMinutes(offset))
        : throw new HttpRequestException("does not answer");
}
