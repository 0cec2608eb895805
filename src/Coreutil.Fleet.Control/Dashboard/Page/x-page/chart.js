// A small chart with one bar for each value. It is only a picture, so the text beside it has the figure.
const height = 20;
const makeSvg = tag => document.createElementNS('http://www.w3.org/2000/svg', tag);

export function makeChart() {
  const chart = makeSvg('svg');
  chart.setAttribute('aria-hidden', 'true');
  chart.setAttribute('preserveAspectRatio', 'none');
  chart.append(makeSvg('path'));
  return chart;
}

// A value above zero has a visible bar, however small it is.
export function drawChart(chart, { values, top = Math.max(...values), style = '' }) {
  const bars = values.map((value, index) => value > 0 ? `M${index} ${height}v-${Math.max(1, height * value / top)}h1V${height}z` : '');
  chart.setAttribute('viewBox', `0 0 ${values.length} ${height}`);
  chart.setAttribute('class', `chart ${style}`);
  chart.firstChild.setAttribute('d', bars.join(''));
}
