namespace Coreutil.Fleet.Deployments.Ordering;

/// <summary>Searches a directed graph of names in linear time. It uses no recursion, because a chain can have thousands of units.</summary>
internal static class GraphSearch
{
    /// <summary>Returns the roots and all that they lead to. Outside cycles, each name follows those that it leads to.</summary>
    public static List<string> PostOrder(IEnumerable<string> roots, Func<string, IEnumerable<string>> next)
    {
        var order = new List<string>();
        var seen = new HashSet<string>(StringComparer.Ordinal);
        var open = new Stack<(string Name, bool IsExpanded)>(roots.Reverse().Select(name => (name, false)));
        while (open.TryPop(out var top))
        {
            if (top.IsExpanded)
            {
                order.Add(top.Name);
            }
            else if (seen.Add(top.Name))
            {
                open.Push((top.Name, true));
                foreach (string name in next(top.Name).Reverse())
                {
                    open.Push((name, false));
                }
            }
        }

        return order;
    }

    /// <summary>
    /// Numbers the strongly connected components by Kosaraju's algorithm. The names of a cycle share a number, and each other edge leads to
    /// a lower number.
    /// </summary>
    public static Dictionary<string, int> Rank(IEnumerable<string> roots, Func<string, IEnumerable<string>> next)
    {
        var order = PostOrder(roots, next);
        var previous = order.SelectMany(next, (from, to) => (From: from, To: to)).ToLookup(edge => edge.To, edge => edge.From);
        var ranks = new Dictionary<string, int>(StringComparer.Ordinal);
        for (int rank = order.Count - 1; rank >= 0; rank--)
        {
            foreach (string member in PostOrder([order[rank]], name => previous[name].Where(other => !ranks.ContainsKey(other))))
            {
                ranks.TryAdd(member, rank);
            }
        }

        return ranks;
    }
}
