using Coreutil.FunctionalTests.Releases;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Tries docs/reference/openapi.json on a running fleetd. The unit tests in OpenApiDocumentTests generate it.</summary>
public sealed class OpenApiTests
{
    [Fact]
    public async Task Every_response_of_the_tour_fits_the_document()
    {
        var check = new OpenApiCheck();
        var answers = new List<TourAnswer>();

        await Tour.RunAsync(async tour =>
        {
            await FleetTour.RunAsync(tour);
            answers.AddRange(tour.Answers);
        });

        string[] faults = [.. answers.SelectMany(check.ListFaults).Distinct()];
        Assert.Contains(answers, answer => answer.Path == "/fleet/v1/x-deployments");
        Assert.True(faults.Length == 0, string.Join('\n', faults));
    }

    [Fact]
    [Lengthy]
    public async Task A_generated_client_deploys_an_application_and_rolls_it_back()
    {
        string modules = await NpmPackages.InstallAsync("@hey-api/openapi-ts@0.87.5", "typescript@5.9.3");

        await Tour.RunAsync(async tour =>
        {
            string program = await BuildClientAsync(modules, tour["dir"]);
            tour.Reserve("fleet");
            await FleetTour.StartAsync(tour, listen: "{fleet}?insecure=true");
            await tour.UntilAsync("{fleet}/fleet/v1/machines", "m1");

            string output = await RunNodeAsync("--eval", $"require('{program}').main('{tour["fleet"]}')");

            const string expected = """
                deployment 1: Done, running /bin/sleep 1001
                deployment 2: Done, running /bin/sleep 1002
                deployment 3: Done, running /bin/sleep 1001
                shop: shop-web.service
                refused: 409 other-app

                """;
            Assert.Equal(expected, output);
        });
    }

    /// <summary>Generates the client, and lets TypeScript check the calls of deploy-shop.js against its types.</summary>
    private static async Task<string> BuildClientAsync(string modules, string directory)
    {
        string source = $"{directory}/deploy-shop.js";
        File.Copy(Path.Combine(Published.Root, "tests/Coreutil.FunctionalTests/Documents/deploy-shop.js"), source);
        string generator = $"{modules}/.bin/openapi-ts";
        await RunNodeAsync(generator, "--input", OpenApiCheck.Document, "--output", $"{directory}/fleet", "--no-log-file");
        string[] options = ["--strict", "--allowJs", "--checkJs", "--skipLibCheck", "--target", "es2022", "--module", "commonjs"];
        await RunNodeAsync([$"{modules}/.bin/tsc", .. options, "--outDir", $"{directory}/built", source]);
        return $"{directory}/built/deploy-shop.js";
    }

    private static async Task<string> RunNodeAsync(params string[] arguments)
    {
        var outcome = await Published.RunAsync("node", arguments, TimeSpan.FromMinutes(3));
        Assert.True(outcome.ExitCode == 0, outcome.Output + outcome.Error);
        return outcome.Output;
    }
}
