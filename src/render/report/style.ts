/**
 * The CSS of the HTML page of the `report` command. Colours are defined once for light mode and
 * once for dark mode. Elements of the class `roomy` are hidden on narrow screens.
 */
export const STYLE = `
:root{color-scheme:light dark;--page:#f6f6f4;--card:#fff;--ink:#1b1b1a;--soft:#5d5c58;--line:#dddcd6;
--seg:#2a78d6;--epoch:#d9d7cd;--epoch2:#c3c0b3;--commit:#2a78d6;--abort:#d9581f;--open:#1b1b1a;--mark:#1b1b1a;
--bad:#b3261e;--warn:#8a5a00;--good:#1b7a33;--badge:#fff}
@media(prefers-color-scheme:dark){:root{--page:#121211;--card:#1c1c1b;--ink:#f1f0ec;--soft:#aeaca4;--line:#3a3a37;
--seg:#2f73c9;--epoch:#45443f;--epoch2:#5a5952;--commit:#3987e5;--abort:#ee7a45;--open:#f1f0ec;--mark:#f1f0ec;
--bad:#f2837b;--warn:#e7b04a;--good:#6fce86;--badge:#121211}}
*{box-sizing:border-box}
body{margin:0;background:var(--page);color:var(--ink);font:15px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif}
header,main,footer{max-width:1280px;margin:0 auto;padding:0 16px}
header{padding-top:24px}
h1{font-size:1.6rem;line-height:1.25;margin:0;overflow-wrap:anywhere}
h2{font-size:1.2rem;margin:32px 0 8px}
h3{font-size:1rem;margin:0;overflow-wrap:anywhere}
p{margin:6px 0;max-width:80ch}
a{color:inherit}
:focus-visible{outline:3px solid var(--seg);outline-offset:2px}
.skip{position:absolute;left:-999px}.skip:focus{left:16px;top:4px}
.soft,.more,.legend,figcaption,.facts dt{color:var(--soft)}
.verdict{font-size:1.15rem;font-weight:600;margin:10px 0 2px}
.good{color:var(--good)}.warn{color:var(--warn)}.bad{color:var(--bad)}
nav ul{display:flex;flex-wrap:wrap;gap:4px 18px;list-style:none;padding:0;margin:14px 0 0}
.facts{display:grid;grid-template-columns:repeat(auto-fill,minmax(150px,1fr));gap:10px 20px;margin:16px 0}
.facts div{min-width:0}.facts .wide{grid-column:span 2}.facts dt{font-size:.85rem}.facts dd{margin:0;overflow-wrap:anywhere;font-variant-numeric:tabular-nums}
.card,.scroll,details{background:var(--card);border:1px solid var(--line);border-radius:8px}
.card{padding:14px 16px;margin:12px 0}
details{margin:10px 0;padding:0 16px}summary{cursor:pointer;padding:10px 0;font-weight:600;overflow-wrap:anywhere}
details>*:last-child{margin-bottom:14px}
summary .soft{font-weight:400}
figure{margin:14px 0}figcaption{font-size:.85rem;margin-bottom:4px}
figure svg{display:block;overflow:visible}
svg text{font-size:11px;fill:var(--soft);font-variant-numeric:tabular-nums}
svg .on{text-anchor:middle;fill:var(--ink)}.segment+.on{fill:#fff!important}
.segment{fill:var(--seg);stroke:var(--card)}.epoch{fill:var(--epoch)}.epoch.odd{fill:var(--epoch2)}
.bar,.density{fill:var(--seg)}.axis{stroke:var(--line)}.mark{stroke:var(--mark);stroke-dasharray:3 3}
line.damage{stroke:var(--bad);stroke-width:3px}i.damage{background:var(--bad)}.legend.bad{color:var(--bad)}
.span{stroke-width:1px}.commit{fill:var(--commit);stroke:var(--commit)}.abort{fill:var(--abort);stroke:var(--abort)}
.open{fill:var(--open);stroke:var(--open)}
.legend{font-size:.85rem}.legend i{display:inline-block;width:10px;height:10px;border-radius:2px;margin:0 5px 0 8px}
.legend i:first-child{margin-left:0}i.commit{background:var(--commit)}i.abort{background:var(--abort)}i.open{background:var(--open)}.legend i.line{width:0;height:13px;border-left:2px dashed var(--mark);margin:0 9px 0 4px;vertical-align:-2px;border-radius:0}
.scroll{overflow-x:auto;margin:10px 0}details .scroll,.card .scroll{border-radius:4px}
table{border-collapse:collapse;width:100%;font-size:.9rem}
th,td{text-align:left;padding:6px 12px;vertical-align:top;border-top:1px solid var(--line)}
thead th{border-top:0;font-weight:600;color:var(--soft);white-space:nowrap}td{white-space:nowrap}td code,td.w{white-space:pre-wrap}tbody th{font-weight:500;min-width:13em;overflow-wrap:break-word}
.n{text-align:right;font-variant-numeric:tabular-nums;white-space:nowrap}tbody th.n{min-width:0}
td svg{display:block}.cell{margin-top:3px;min-width:70px}
code{font:.9em ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;overflow-wrap:anywhere}
.findings{list-style:none;padding:0;margin:0}.card.findings{padding:0 16px}.findings li{padding:10px 0;border-top:1px solid var(--line);overflow-wrap:anywhere}
.findings li:first-child{border-top:0}.findings b{margin-right:6px}
.next{padding-left:0;list-style:none}.next li{margin:4px 0}
footer{padding-bottom:32px;font-size:.85rem}
@media(max-width:600px){.roomy{display:none}th,td{padding:6px 8px}tbody th{min-width:10em}.facts{grid-template-columns:repeat(2,minmax(0,1fr))}}
@media print{details{break-inside:avoid}body{background:#fff}}
`
