using Coreutil.Etcd.Api;

namespace Coreutil.Tests.Etcd.Server.Import;

/// <summary>Seeded writes of every kind to a few keys, so that many of them meet an earlier one, and many are refused.</summary>
internal static class RandomWrites
{
    public static async Task SendAsync(HttpClient http, int count)
    {
        var random = new Random(count);
        string[] names = ["a", "b", "_h", "%C3%A9%20%3C"];
        for (int step = 0; step < count; step++)
        {
            string key = "/v2/keys/" + string.Join('/', random.GetItems(names, random.Next(1, 4)));
            string value = $"value={random.Next(3)}%22%0A";
            string[] requests =
            [
                $"PUT {value}", $"PUT {value}&ttl=900", $"PUT {value}&ttl=0", $"PUT {value}&ttl=18446744073", "PUT dir=true&ttl=800",
                $"PUT {value}&prevExist=false", $"PUT {value}&prevExist=true", "PUT dir=true&prevExist=true&ttl=700",
                "PUT refresh=true&ttl=600", "PUT refresh=true&ttl=500&prevExist=true", $"PUT {value}&prevValue=1%22%0A",
                $"PUT {value}&prevIndex={await IndexOfAsync(http, key)}", $"POST {value}", "POST dir=true", "GET quorum=true",
                "DELETE ", "DELETE dir=true", "DELETE recursive=true", "DELETE prevValue=2%22%0A",
            ];
            string[] request = requests[random.Next(requests.Length)].Split(' ');
            using var message = new HttpRequestMessage(new HttpMethod(request[0]), $"{key}?{request[1]}");
            using var answer = await http.SendAsync(message);
            Assert.True((int)answer.StatusCode < 500, $"{message}: {answer}");
        }
    }

    private static async Task<ulong> IndexOfAsync(HttpClient http, string key)
    {
        using var answer = await http.GetAsync(new Uri(key, UriKind.Relative));
        return answer.IsSuccessStatusCode ? EtcdJson.ReadEvent(await answer.Content.ReadAsByteArrayAsync()).Node.ModifiedIndex : 1;
    }
}
