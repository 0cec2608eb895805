namespace Coreutil.FunctionalTests.Releases;

/// <summary>A client that works with a release must keep working (tests/releases/README.md).</summary>
public sealed class AnswerTests
{
    [Fact]
    public async Task No_route_or_field_of_a_release_is_lost()
    {
        var tours = await Task.WhenAll(
            Tour.RunAsync(EtcdTour.RunAsync),
            Tour.RunAsync(FleetTour.RunAsync),
            Tour.RunAsync(SmallTours.RunAsync));

        ReleaseLists.AssertNothingIsLost(Published.Root, "answers.txt", tours.SelectMany(entries => entries));
    }
}
